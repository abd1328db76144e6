package admin

import (
	"fmt"
	"sync"
	"time"
)

// maxSilence is longer than any step of a relay, because calls to databases and queues end
// after ten seconds.
const maxSilence = 2 * time.Minute

// Loops records the last poll of each relay.
type Loops struct {
	polled sync.Map // times by lane
}

// Polled records a poll of the lane's relay.
func (l *Loops) Polled(lane string) { l.polled.Store(lane, time.Now()) }

// Live returns an error if a relay's last poll is older than the poll interval plus two minutes.
func (l *Loops) Live(poll time.Duration) error {
	for lane, polled := range l.polled.Range {
		if silent := time.Since(polled.(time.Time)); silent > poll+maxSilence {
			return fmt.Errorf("the relay of lane %s has not polled for %s: restart the process",
				lane, silent.Round(time.Second))
		}
	}
	return nil
}
