package cli

import (
	"os/exec"
	"testing"

	"github.com/waybill-go/waybill/internal/status/command"
)

func TestPSQLGetsAURLThatItAccepts(t *testing.T) {
	const shop = "postgres://ann:secret@db/shop"
	for _, c := range []struct{ variable, url, want string }{
		{"WAYBILL_STORE", shop + "?sslmode=require", shop + "?sslmode=require"},
		{"DATABASE_URL", shop, shop},
		{"DATABASE_URL", shop + "?pool_max_conns=20&search_path=a&sslmode=require", shop + "?sslmode=require"},
		{"WAYBILL_STORE", "host=db pool_max_conns=20 user=ann", "host=db  user=ann"},
		{"ONLY_IN_THE_FLAG", shop, ""}, // rather than another database
	} {
		t.Setenv("WAYBILL_STORE", "")
		t.Setenv("DATABASE_URL", "postgres://db/another")
		t.Setenv(c.variable, c.url)
		remedy := forPSQL(command.PSQL("SELECT 1"), c.url)
		got, err := exec.Command("sh", "-c", `psql() { printf %s "$1"; }; `+remedy).Output()
		if err != nil || string(got) != c.want {
			t.Errorf("%s passes %q (%v), want %q", remedy, got, err, c.want)
		}
	}
}
