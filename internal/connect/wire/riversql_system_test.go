//go:build system || soak

package wire

import (
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/internal/test/services"
)

// River's own migration finds nothing to do after the printed one.
func TestRiverSQLForSchemaThatNeedsQuotes(t *testing.T) {
	t.Parallel()
	database := services.Postgres(t)
	conn, err := pgx.Connect(t.Context(), database)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	for _, url := range []string{"river:?schema=jobs", "river:?schema=Jobs", "river:?schema=user"} {
		script, err := RiverSQL(url)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Exec(t.Context(), script+script); err != nil {
			t.Errorf("%s: %v", url, err)
		}
		if changed, err := MigrateQueue(t.Context(), QueueOptions{URL: url, StoreURL: database}); changed || err != nil {
			t.Errorf("%s: changed %t, %v", url, changed, err)
		}
	}
}
