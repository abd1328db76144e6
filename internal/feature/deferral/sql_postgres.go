package deferral

import (
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

var postgres = dialect{
	pending:     `waybill.delivery WHERE status = 'pending'`,
	retrying:    `waybill.delivery WHERE status = 'pending' AND last_error <> ''`,
	claimed:     `waybill.delivery WHERE status = 'claimed'`,
	delivery:    `waybill.delivery`,
	byID:        `waybill.delivery`,
	history:     `waybill.history`,
	inRows:      ` = ANY(@rows::bigint[])`,
	nextAttempt: stored.PostgresNextAttempt,
	// With status = 'pending', old statistics could make the planner read the whole index of due rows.
	wake: sqldb.Plain(`
UPDATE waybill.delivery SET available_at = now()
 WHERE id = ANY(ARRAY(
       SELECT id FROM waybill.delivery WHERE id = ANY(@rows::bigint[]) AND status <> 'claimed' AND ` + isParked + `
          FOR UPDATE SKIP LOCKED))
RETURNING id`),
}
