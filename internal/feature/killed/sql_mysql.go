package killed

import "github.com/waybill-go/waybill/internal/storage/sqldb"

func init() { feature.Add(sqldb.MySQL, &mysql) }

var mysql = statements{
	lowerLostRuns: `
UPDATE waybill_delivery FORCE INDEX (PRIMARY) SET starts = attempts + @lost
 WHERE id = @id AND starts > attempts + @lost AND (status <> 'claimed' OR taken_at IS NULL)`,
}
