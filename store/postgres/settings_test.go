package postgres

import (
	"github.com/jackc/pgx/v5"
)

// alter changes a setting of the test's database. Only new connections have it.
func (b *testBundle) alter(setting string) {
	b.Helper()
	run(b, b.pool, "ALTER DATABASE "+pgx.Identifier{b.pool.Config().ConnConfig.Database}.Sanitize()+" "+setting)
}
