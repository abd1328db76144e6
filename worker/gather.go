package worker

import "time"

// A slot is idle during its take, so a take waits as little as it can. No slot waits for an ack.
const (
	takeGap     = time.Millisecond // between the starts of two takes that are not complete
	takesAtOnce = 2                // so that a take need not wait for the round trip of another
	ackWait     = 5 * time.Millisecond
)

// takeWait returns how long a take waits for more messages. After instant runs all slots return
// together, and one statement for all is faster.
func (w *Worker) takeWait(sent time.Time) time.Duration {
	if ended := w.instantRun.Load(); ended != nil && time.Since(*ended) < batchWait {
		return batchWait
	}
	return time.Until(sent.Add(takeGap))
}

func (w *Worker) noteRun(took time.Duration) {
	if took < batchWait {
		w.instantRun.Store(new(time.Now()))
	}
}

// allGathered reports whether no further message can join a batch of takes.
func (w *Worker) allGathered(gathered int) bool {
	return gathered+w.slots.waiting()+int(w.running.Load()) >= min(w.config.Slots, w.slots.perLane())
}

// awaitCopies waits until no other message of the delivery is being taken. Otherwise a copy could
// find the row taken by this worker before the answer has arrived, and release it.
func (w *Worker) awaitCopies(id int64) (done func()) {
	own := make(chan struct{})
	for {
		other, busy := w.taking.LoadOrStore(id, own)
		if !busy {
			return func() {
				w.taking.Delete(id)
				close(own)
			}
		}
		<-other.(chan struct{})
	}
}
