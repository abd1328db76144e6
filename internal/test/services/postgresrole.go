package services

import (
	"net/url"
	"testing"
)

// PostgresRole creates a role without grants for a database of [Postgres]. It returns its name and URL.
func PostgresRole(t testing.TB, databaseURL string) (name, roleURL string) {
	t.Helper()
	u, err := url.Parse(databaseURL)
	if err != nil {
		t.Fatal("the URL of the database is not valid")
	}
	name, password := fresh(), random(12)
	PostgresExec(t, databaseURL, "CREATE ROLE "+name+" LOGIN PASSWORD '"+password+"'")
	t.Cleanup(func() { PostgresExec(t, databaseURL, "DROP OWNED BY "+name+"; DROP ROLE "+name) })
	u.User = url.UserPassword(name, password)
	return name, u.String()
}
