package postgres

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow/turns"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/store"
)

// Other acks share a statement, but each OnTx run has its own, and the general one would cost more than the rest of a
// short run. A single success needs neither arrays nor a separate lock, and only a few settings can affect its plan.

// settleRunSQL is settleSQL with awaitLocked, for one success. TestBothAcksOfASuccessAgree compares them.
var settleRunSQL = `
WITH settled AS (
    DELETE FROM waybill.delivery
     WHERE id = @id::bigint AND status = 'claimed'
       AND claimed_by = @claimed_by::text AND claimed_at = @claimed_at::timestamptz
    RETURNING *
)` + intoHistorySQL(ackValues{outcome: `'succeeded'`, counts: `true`, endedAt: `clock_timestamp()`, answer: `@answer::text`, err: `''`})

// isSuccessOfRun reports whether acks only has the success of the receiver for which the store has begun its transaction.
func (o *operations) isSuccessOfRun(acks []store.Ack) bool {
	return o.tx.state != nil && !o.tx.nested && len(acks) == 1 &&
		acks[0] == store.Ack{Message: acks[0].Message, Status: waybill.Succeeded, Answer: acks[0].Answer}
}

func (o *operations) settleRun(ctx context.Context, ack store.Ack) (settled []turns.Ended, err error) {
	args := named.Args{"id": ack.DeliveryID, "claimed_by": ack.ClaimedBy, "claimed_at": ack.ClaimedAt, "answer": stored.CleanText(ack.Answer)}
	settings := runSettingsSQL(o.timeout)
	statements := []statement{exec(settings.change), o.adapt(query(&settled, turns.ScanEnded, settleRunSQL, args)), exec(settings.restore)}
	err = o.within(ctx, func(ctx context.Context) error { return o.tx.sendInSavepoint(ctx, statements) })
	return settled, err
}

// runSettingsSQL does for settleRunSQL what settings and endAbandoned do for other calls. The receiver's settings have to
// be restored, because its deferred triggers run at the commit.
var runSettingsSQL = builtOnce(func(timeout time.Duration) (texts struct{ change, restore string }) {
	changes := []string{fmt.Sprintf(`set_config('idle_in_transaction_session_timeout', '%s', true)`, millisText(timeout))}
	var restores []string
	for _, s := range []setting{
		{"statement_timeout", millisText(timeout + time.Second)}, {"lock_timeout", "0"}, {"enable_seqscan", "off"}, {"jit", "off"},
	} {
		// Only the CASE guarantees that the old value is saved first.
		keep := copySettingSQL(s.name, "", savedPrefix)
		changes = append(changes, fmt.Sprintf(`set_config('%s', CASE WHEN %s IS NOT NULL THEN '%s' END, true)`, s.name, keep, s.value))
		restores = append(restores, copySettingSQL(s.name, savedPrefix, ""))
	}
	texts.change, texts.restore = evaluateSQL(strings.Join(changes, ", ")), evaluateSQL(strings.Join(restores, ", "))
	return texts
})
