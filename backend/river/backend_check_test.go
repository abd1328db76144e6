package river_test

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestCheckNeedsWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		err := open(t, connect(t, setup(t).url+"&default_transaction_read_only=on")).Check(t.Context(), queue)
		if err == nil || !strings.Contains(err.Error(), "accepts no writes") {
			t.Errorf("check: %v", err)
		}
	})
}

func TestCheckNamesRowSecurity(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		url := setup(t).url
		name, roleURL := services.PostgresRole(t, url)
		services.PostgresExec(t, url, `GRANT ALL ON ALL TABLES IN SCHEMA public TO `+name+`; GRANT USAGE ON ALL SEQUENCES IN SCHEMA public TO `+name+`;
		ALTER TABLE river_job ENABLE ROW LEVEL SECURITY`)
		b := open(t, connect(t, roleURL))
		err := b.Check(t.Context(), queue)
		if err == nil || !strings.Contains(err.Error(), "table river_job has no policy for role "+name) {
			t.Fatalf("check: %v", err)
		}
		_, remedy, _ := strings.Cut(err.Error(), "run as the owner: ")
		services.PostgresExec(t, url, remedy)
		if err := b.Check(t.Context(), queue); err != nil {
			t.Errorf("after %s: %v", remedy, err)
		}
	})
}
