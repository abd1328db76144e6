package killed

import "github.com/waybill-go/waybill/internal/storage/sqldb"

func init() { feature.Add(sqldb.SQLite, &sqlite) }

var sqlite = statements{
	lowerLostRuns: `
UPDATE waybill_delivery SET starts = attempts + @lost
 WHERE id = @id AND starts > attempts + @lost AND (status <> 'claimed' OR taken_at IS NULL)`,
}
