package named

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestInNamespace(t *testing.T) {
	for text, want := range map[string]string{
		`waybill.event`: `shop.event`,
		`SELECT FROM waybill.event JOIN waybill.delivery`:    `SELECT FROM shop.event JOIN shop.delivery`,
		`FROM waybill.pause WHERE lane = 'waybill.plan.crm'`: `FROM shop.pause WHERE lane = 'waybill.plan.crm'`,
		`'it''s waybill.x' FROM waybill.event`:               `'it''s waybill.x' FROM shop.event`,
		"-- the event's waybill.x\nFROM waybill.event":       "-- the event's waybill.x\nFROM shop.event",
		`'--', "it's waybill.x" FROM waybill.event`:          `'--', "it's waybill.x" FROM shop.event`,
		`nextval(/*name*/'waybill.ids'), 'waybill.ids'`:      `nextval(/*name*/'shop.ids'), 'waybill.ids'`,
		`sqlite_autoindex_waybill.x`:                         `sqlite_autoindex_shop.x`,
		`'waybill.without an end`:                            `'waybill.without an end`,
		`/*name*/'`:                                          `/*name*/'`,
	} {
		if got := InNamespace(text, "waybill.", "shop."); got != want {
			t.Errorf("%s\n got: %s\nwant: %s", text, got, want)
		}
	}
}

// Without its mark, such a literal would name a table of the default namespace.
func TestLiteralsThatNameTablesAreMarked(t *testing.T) {
	repository := os.DirFS("../../../..")
	unmarked := regexp.MustCompile(`[^/]'waybill[._]\w+'`)
	var files []string
	for _, pattern := range []string{"store/*/*.go", "store/internal/*/*.go", "internal/*/*/sql_*.go", "internal/flow/*/*.go", "internal/feature/*/*.go", "internal/feature/*/*/*.go"} {
		found, _ := fs.Glob(repository, pattern)
		if len(found) == 0 {
			t.Errorf("no file matches %s", pattern)
		}
		files = append(files, found...)
	}
	for _, file := range files {
		source, err := fs.ReadFile(repository, file)
		if err != nil {
			t.Fatal(err)
		}
		if found := unmarked.Find(source); found != nil && !strings.HasSuffix(file, "_test.go") {
			t.Errorf("%s: put %s before %s if it names a table, or else pass it as a parameter", file, nameMark, found[1:])
		}
	}
}

func BenchmarkInNamespace(b *testing.B) {
	text := strings.Repeat("INSERT INTO waybill.event (uid, name, version, payload, headers, dedupe_key, recorded_at) ", 12)
	for b.Loop() {
		InNamespace(text, "waybill.", "shop.")
	}
}
