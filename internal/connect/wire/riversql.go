package wire

import (
	"cmp"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

// InStore reports whether the tables of a queue are in the store's database.
func InStore(rawURL string) bool {
	scheme, _ := splitScheme(rawURL)
	return scheme == "river"
}

var riverSchemaPattern = regexp.MustCompile(`^[a-zA-Z_][a-zA-Z0-9_]*$`)

// RiverSQL returns the migrations of River that Waybill needs, for the schema in the URL or for public. Each runs
// only if the database lacks it, because the application may have River's tables already.
func RiverSQL(rawURL string) (string, error) {
	_, err := url.Parse(rawURL)
	severalHosts := strings.Contains(rawURL, ",") // which package url refuses
	if (err != nil && !severalHosts) || hasLostPassword(rawURL) {
		return "", errUnreadable
	}
	_, name := CutOption(rawURL, "schema")
	name = cmp.Or(name, "public")
	if !riverSchemaPattern.MatchString(name) {
		return "", fmt.Errorf("schema %q of River: use letters, digits and _", name)
	}
	migrator, err := rivermigrate.New(riverpgxv5.New(nil), nil)
	if err != nil {
		return "", err
	}
	schema := `"` + name + `"`
	script := fmt.Sprintf(riverSchemaSQL, schema)
	const needed = 6 // as in package river
	for _, migration := range migrator.AllVersions()[:needed] {
		script += fmt.Sprintf(riverStepSQL, schema, migration.Version, literal(riverStep(migration, schema)))
	}
	return script, nil
}

const riverSchemaSQL = `-- River

DO $$ BEGIN IF to_regnamespace('%[1]s') IS NULL THEN CREATE SCHEMA %[1]s; END IF; END $$;
`

// Like river.Migrate, a step leaves tables alone if they suffice, or if another tool has created them.
// Only the last line ends with a semicolon, because migration tools split a file at such lines.
const riverStepSQL = `
DO $river$ BEGIN
    IF EXISTS (SELECT FROM pg_attribute
                WHERE attrelid = to_regclass('%[1]s.river_job') AND attname = 'unique_states') THEN RETURN; END IF; /**/
    IF to_regclass('%[1]s.river_migration') IS NOT NULL THEN
        IF EXISTS (SELECT FROM %[1]s.river_migration AS m
                    WHERE version = %[2]d AND COALESCE(to_jsonb(m) ->> 'line', 'main') = 'main') THEN RETURN; END IF; /**/
    END IF; /**/
    IF %[2]d <= 2 AND to_regclass('%[1]s.river_job') IS NOT NULL THEN
        RAISE 'the tables of River are old: apply its migrations up to 6 with your own tool'; END IF; /**/
    EXECUTE %[3]s; /**/
END $river$;
`

// riverStep returns a migration with the row that River's own tool writes for it.
func riverStep(migration rivermigrate.Migration, schema string) string {
	text := strings.ReplaceAll(migration.SQLUp, "/* TEMPLATE: schema */", schema+".")
	if migration.Version == 2 {
		// Migration 4 adds this value if it is missing, and migration 6 uses it. PostgreSQL refuses
		// both in one transaction.
		text = strings.Replace(text, "'discarded',", "'discarded', 'pending',", 1)
	}
	row := fmt.Sprintf("(line, version) VALUES ('main', %d)", migration.Version)
	if migration.Version < 5 { // that one adds the column
		row = fmt.Sprintf("(version) VALUES (%d)", migration.Version)
	}
	return fmt.Sprintf("%s\nINSERT INTO %s.river_migration %s;", strings.TrimSpace(text), schema, row)
}

// literal quotes each line by itself. PostgreSQL joins them.
func literal(text string) string {
	return "E'" + strings.NewReplacer(`\`, `\\`, `'`, `''`, "\n", "\\n'\n        '").Replace(text) + "'"
}
