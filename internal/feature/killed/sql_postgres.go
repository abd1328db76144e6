package killed

import "github.com/waybill-go/waybill/internal/storage/sqldb"

func init() { feature.Add(sqldb.Postgres, &postgres) }

var postgres = statements{
	lowerLostRuns: `
UPDATE waybill.delivery SET starts = attempts + @lost::integer
 WHERE id = @id::bigint AND starts > attempts + @lost::integer AND (status <> 'claimed' OR taken_at IS NULL)`,
}
