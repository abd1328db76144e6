//go:build system || soak

package services

import (
	"os"
	"testing"
)

func TestOwnMySQLLeavesTheTemporaryTablesOfOtherServers(t *testing.T) {
	t.Parallel()
	table, err := os.CreateTemp("", "#sql-temptable-*.MAI")
	must(t, err)
	must(t, table.Close())
	OwnMySQL(t)
	must(t, os.Remove(table.Name()))
}
