package cli

import (
	"database/sql"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestMigratePrintsSteps(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		b.store, b.backend = "", ""
		headings := regexp.MustCompile(`(?m)^-- (?:Waybill, step (\d+)|(River))$`)
		for args, want := range map[string]string{
			"":                          "2 3 4 5 6 7 8 9 10 11 12",
			"--from 1":                  "2 3 4 5 6 7 8 9 10 11 12",
			"--from 2":                  "3 4 5 6 7 8 9 10 11 12",
			"--from 9":                  "10 11 12",
			"--from 12":                 "",
			"--step 2":                  "2",
			"--step river":              "River",
			"--backend river:":          "River 2 3 4 5 6 7 8 9 10 11 12",
			"--backend river: --step 3": "3",
			"--store sqlite:none.db":    "2 3 4 5 6 7 8 9 10 11",
			"--store mysql:":            "2 3 4 5 6 7",
			"--store mysql: --from 2":   "3 4 5 6 7",
			"--backend river+postgres://127.0.0.1:1/other": "2 3 4 5 6 7 8 9 10 11 12",
		} {
			var got []string
			for _, match := range headings.FindAllStringSubmatch(b.succeeds(strings.Fields("migrate --print "+args)...).out, -1) {
				got = append(got, match[1]+match[2])
			}
			if strings.Join(got, " ") != want {
				t.Errorf("%s: printed %q, want %s", args, got, want)
			}
		}
		for args, want := range map[string]string{
			"--print --from 13": "from 1 to 12", "--print --step 1": "from 2 to 12", "--step 3": "need --print", "--print --status": "exclude",
		} {
			b.fails(2, []string{want}, strings.Fields("migrate "+args)...)
		}
	})
}

func TestMigrateStatus(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		if out := b.succeeds("migrate", "--status").out; !strings.Contains(out, "format 11, and are up to date") {
			t.Errorf("after a migration: %s", out)
		}
		path := filepath.Join(b.folder, "other.db")
		b.store = "sqlite:" + path
		out := b.succeeds("migrate", "--status").out
		if _, err := os.Stat(path); err == nil || !strings.Contains(out, "no tables") {
			t.Errorf("without a file: %s, and then %v", out, err)
		}
	})
}

func TestMigrateStatusNamesAClash(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		path := filepath.Join(b.folder, "shop.db")
		b.store = "sqlite:" + path
		db, err := sql.Open("sqlite", path)
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		exec := func(text string) {
			if _, err := db.Exec(text); err != nil {
				t.Fatal(err)
			}
		}
		const clash = "table waybill_batch exists and is not Waybill's"
		wantClash := func(when string) {
			if out := b.succeeds("migrate", "--status").out; !strings.Contains(out, clash) {
				t.Errorf("%s: %s", when, out)
			}
		}
		exec("CREATE TABLE waybill_batch (id INTEGER)")
		b.fails(1, []string{clash, "choose another namespace"}, "migrate", "--status")
		exec(b.succeeds("migrate", "--print", "--step", "2").out)
		wantClash("with older tables")
		exec("DELETE FROM waybill_schema")
		wantClash("with tables that also need a repair")
	})
}
