package worker

import (
	"log/slog"
	"time"

	"github.com/waybill-go/waybill"
)

// release is a row that this worker does not run. It may be claimed again after delay.
type release struct {
	claim waybill.Message
	delay time.Duration
}

// release frees a row. It tries again while another session locks the row, as relays do for an
// instant when they claim at the same time. Otherwise the row would wait for its lease.
func (w *Worker) release(claim waybill.Message, delay time.Duration) error {
	for try := 1; ; try++ {
		released, err := w.releases.do(release{claim, delay})
		if released || err != nil || try == lockedTries || !pause(w.runs, try) {
			return err
		}
	}
}

// releaseLater frees a row without keeping the slot.
func (w *Worker) releaseLater(log *slog.Logger, claim waybill.Message, delay time.Duration) {
	w.background(func() { w.releaseUntilAnswered(log, claim, delay) })
}

// releaseUntilAnswered keeps trying while the database does not answer. Otherwise a row that
// was taken would count as a lost run, and several of these fail it.
func (w *Worker) releaseUntilAnswered(log *slog.Logger, claim waybill.Message, delay time.Duration) {
	for try := 1; ; try++ {
		err := w.release(claim, delay)
		if err == nil {
			return
		}
		if isRefused(err) && try >= refusedTries || !pause(w.runs, try) {
			log.Warn("row not released, it waits for its lease", "error", err)
			return
		}
	}
}

// releaseBatch answers for each row whether all rows of its statement were released.
func (w *Worker) releaseBatch(batch []release) ([]bool, error) {
	claims, all := map[time.Duration][]waybill.Message{}, map[time.Duration]bool{} // by delay
	for _, r := range batch {
		claims[r.delay] = append(claims[r.delay], r.claim)
	}
	for delay, messages := range claims {
		released, err := w.store.Release(w.writes, messages, delay)
		if err != nil {
			return nil, err
		}
		all[delay] = released == len(messages)
	}
	answers := make([]bool, len(batch))
	for i, r := range batch {
		answers[i] = all[r.delay]
	}
	return answers, nil
}
