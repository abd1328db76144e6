package feature_test

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/feature"
)

// These tests tell the author of a new feature what is still missing.

func sources(t *testing.T, pattern string) map[string]string {
	files, _ := filepath.Glob(pattern)
	if len(files) == 0 {
		t.Fatalf("no file matches %s", pattern)
	}
	found := map[string]string{}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(file, "_test.go") {
			found[file] = string(source)
		}
	}
	return found
}

func ownedTables() (tables []string) {
	for _, f := range feature.All {
		tables = append(tables, f.Tables...)
	}
	return tables
}

func TestEveryFeatureIsComplete(t *testing.T) {
	packages := map[string]string{}
	for file, source := range sources(t, "*/*.go") {
		packages[filepath.Dir(file)] += source
	}
	list := sources(t, "feature.go")["feature.go"]
	for name, source := range packages {
		if strings.Contains(source, "plug.Feature{") && !strings.Contains(list, "\t"+name+".Plug,") {
			t.Errorf("add %s.Plug to the list in internal/feature/feature.go", name)
		}
	}
}

func TestEveryTableHasAnOwnerAndAllMigrations(t *testing.T) {
	ofStores := strings.Fields("event delivery history pause process tally last_success key version schema " +
		"flow flow_key flow_note flow_lock")
	create := regexp.MustCompile(`(?m)^CREATE TABLE (?:IF NOT EXISTS )?waybill[._](\w+)`)
	for _, database := range []string{"postgres", "mysql", "sqlite"} {
		created := map[string]bool{}
		for file, source := range sources(t, "../storage/schema/"+database+"/*.sql") {
			for _, found := range create.FindAllStringSubmatch(source, -1) {
				created[found[1]] = true
				isTemporary := strings.Contains(source, "DROP TABLE waybill_"+found[1])
				if !isTemporary && !slices.Contains(append(ownedTables(), ofStores...), found[1]) {
					t.Errorf("%s creates table %s: add it to the Tables of a feature in feature.All", file, found[1])
				}
			}
		}
		for _, table := range ownedTables() {
			if !created[table] {
				t.Errorf("add a migration to internal/storage/schema/%s that creates table %s", database, table)
			}
		}
	}
	for page, text := range sources(t, "../../docs/architecture.md") {
		for _, table := range ownedTables() {
			if !strings.Contains(text, "| `"+table+"` |") {
				t.Errorf("describe table %s in %s", table, page)
			}
		}
	}
}

func TestFeaturesOwnTheirTables(t *testing.T) {
	table := regexp.MustCompile(`waybill[._](` + strings.Join(ownedTables(), "|") + `)\b`)
	allowed := map[string]string{
		"fire_subscribers.go": "subscription", // the guard is a part of Fire's statement
		"listen.go":           "incoming",     // SQLite and MySQL have no notifications, so their stores watch the table
	}
	for _, folder := range []string{"postgres", "sqlite", "mysql", "internal/*"} {
		for file, source := range sources(t, "../../store/"+folder+"/*.go") {
			for _, found := range table.FindAllStringSubmatch(source, -1) {
				if found[1] != allowed[filepath.Base(file)] {
					t.Errorf("%s uses the table %s: move the statement to the package of its feature", file, found[1])
				}
			}
		}
	}
}

// The compiler accepts a command or a tab that nothing uses.
func TestEveryCommandAndTabIsRegistered(t *testing.T) {
	for list, declaration := range map[string]string{
		"cli/cli.go":   `(?m)^func (?:\(a \*app\) )?([a-z]\w*Command)\(\) \*cobra\.Command`,
		"web/pages.go": `(?m)^var (\w+) = section\{`,
	} {
		all := strings.Join(slices.Collect(maps.Values(sources(t, "../../"+filepath.Dir(list)+"/*.go"))), "")
		all = regexp.MustCompile(`(?m)^//.*`).ReplaceAllString(all, "")
		for _, found := range regexp.MustCompile(declaration).FindAllStringSubmatch(all, -1) {
			if strings.Count(all, found[1]) == 1 {
				t.Errorf("add %s to the list in %s", found[1], list)
			}
		}
	}
}
