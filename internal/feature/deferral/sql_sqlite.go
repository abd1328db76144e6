package deferral

import (
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

var sqlite = dialect{
	pending:     `waybill_delivery INDEXED BY waybill_delivery_due WHERE status = 'pending'`,
	retrying:    `waybill_delivery INDEXED BY waybill_delivery_retrying WHERE status = 'pending' AND last_error <> ''`,
	claimed:     `waybill_delivery INDEXED BY waybill_delivery_claimed WHERE status = 'claimed'`,
	delivery:    `waybill_delivery`,
	byID:        `waybill_delivery NOT INDEXED`,
	history:     `waybill_history`,
	inRows:      ` IN (SELECT value FROM json_each(@rows))`,
	nextAttempt: stored.MicrosNextAttempt,
	wake: sqldb.Plain(`
UPDATE waybill_delivery NOT INDEXED SET available_at = @now
 WHERE id IN (SELECT value FROM json_each(@rows)) AND status = 'pending' AND ` + isParked + `
RETURNING id`),
}
