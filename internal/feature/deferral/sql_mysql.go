package deferral

import (
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

// For mysqlUnindexed, see stopsAtItsEnd in package store/mysql.
const mysqlUnindexed = `max_attempts >= 0`

var mysql = dialect{
	pending:     `waybill_delivery FORCE INDEX (by_due) WHERE status = 'pending'`,
	retrying:    `waybill_delivery FORCE INDEX (by_retry) WHERE retrying = 1`,
	claimed:     `waybill_delivery FORCE INDEX (by_due) WHERE status = 'claimed'`,
	delivery:    `waybill_delivery`,
	byID:        `waybill_delivery FORCE INDEX (PRIMARY)`,
	history:     `waybill_history`,
	inRows:      ` IN (@rows)`,
	nextAttempt: stored.MicrosNextAttempt,
	wake: sqldb.Selection{
		Table: "waybill_delivery", Unindexed: mysqlUnindexed,
		Find:      `SELECT id FROM waybill_delivery FORCE INDEX (PRIMARY) WHERE id IN (@rows) AND @visible`,
		Condition: `status = 'pending' AND ` + isParked,
	}.Change(`UPDATE waybill_delivery FORCE INDEX (PRIMARY) SET available_at = @now WHERE id IN (@locked) AND ` + mysqlUnindexed),
}
