package schema

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

const defaultNamespace = "waybill"

// These allow names that need no escaping in SQL. In PostgreSQL they also fit into a channel's name.
var (
	postgresPattern = regexp.MustCompile(`^[a-z_][a-z0-9_]{0,49}$`)
	prefixPattern   = regexp.MustCompile(`^[a-z][a-z0-9_]{0,39}$`)
)

// InPostgres checks a namespace. The empty one is the default.
func InPostgres(namespace string) (Postgres, error) {
	namespace = cmp.Or(namespace, defaultNamespace)
	if !postgresPattern.MatchString(namespace) || strings.HasPrefix(namespace, "pg_") {
		return "", fmt.Errorf("namespace %q: use at most 50 lower-case letters, digits and _, "+
			"without a digit or pg_ at the start", namespace)
	}
	if namespace == "public" {
		return "", errors.New("namespace public: choose another one, because the schema must hold no other tables")
	}
	return Postgres(namespace), nil
}

// InSQLite checks a namespace. The empty one is the default.
func InSQLite(namespace string) (SQLite, error) { return asPrefix[SQLite](namespace) }

// InMySQL checks a namespace. The empty one is the default.
func InMySQL(namespace string) (MySQL, error) { return asPrefix[MySQL](namespace) }

// asPrefix checks a namespace that begins the names of tables.
func asPrefix[N ~string](namespace string) (N, error) {
	namespace = cmp.Or(namespace, defaultNamespace)
	if !prefixPattern.MatchString(namespace) {
		return "", fmt.Errorf("namespace %.50q: use at most 40 lower-case letters, digits and _", namespace)
	}
	return N(namespace), nil
}
