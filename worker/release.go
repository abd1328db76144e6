package worker

import (
	"errors"
	"log/slog"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/record"
)

// release frees the row of a message without a slot. It waits out only a short lock, as that of
// a relay's claim.
func (w *Worker) release(claim waybill.Message, delay time.Duration) error {
	write := record.Release(claim, delay, nil)
	tries := 0
	w.write(write, func() bool {
		tries++
		return tries < record.Tries && errors.Is(write.Err, record.ErrLocked)
	})
	return write.Err
}

// releaseLater frees a row without keeping the slot.
func (w *Worker) releaseLater(log *slog.Logger, claim waybill.Message, delay time.Duration) {
	w.releaseBecause(log, claim, delay, nil)
}

// releaseBecause is releaseLater with a reason for the row.
func (w *Worker) releaseBecause(log *slog.Logger, claim waybill.Message, delay time.Duration, reason error) {
	w.background(func() { w.awaitRelease(log, record.Release(claim, delay, reason)) })
}

// awaitRelease repeats a release, because a taken row would otherwise count as a lost run. One
// session can lock thousands of queued rows. So their messages are dropped when outcomes need the
// room, and relays send them again.
func (w *Worker) awaitRelease(log *slog.Logger, write *record.Write) {
	w.write(write, func() bool {
		return write.ClaimedBy == w.id || w.stopping.Err() == nil && len(w.unacked) <= cap(w.unacked)/2
	})
	if write.Err != nil {
		log.Warn("row not released, it waits for its lease", "error", write.Err)
	}
}
