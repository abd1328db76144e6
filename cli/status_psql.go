package cli

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

var optionName = regexp.MustCompile(`^[\w.]+$`)

// forPSQL adapts a remedy that calls psql to the store's URL. That URL may come from DATABASE_URL, and may have options
// such as pool_max_conns, which psql refuses. The shell has to remove them, because we can't print a URL with a password.
func forPSQL(remedy, url string) string {
	arguments, ok := strings.CutPrefix(remedy, `psql "$WAYBILL_STORE"`)
	if !ok {
		return remedy
	}
	variable := "WAYBILL_STORE"
	if getenv(variable) != url && getenv("DATABASE_URL") == url {
		variable = "DATABASE_URL"
	}
	var refused []string
	if config, err := pgconn.ParseConfig(url); err == nil {
		refused = slices.DeleteFunc(slices.Sorted(maps.Keys(config.RuntimeParams)), func(name string) bool {
			return name == "application_name" || name == "options" || !optionName.MatchString(name)
		})
	}
	if len(refused) > 0 {
		variable = "(printenv " + variable + " | sed -E 's/(" + strings.Join(refused, "|") + ")=[^& ]*&?//g')"
	}
	return `psql "$` + variable + `"` + arguments
}
