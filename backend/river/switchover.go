package river

import (
	"errors"
	"time"
)

// After a switchover, open connections can still lead to the old primary. Reading succeeds
// there and finds no new jobs, so the listener and Depth ask whether it accepts writes.
const readOnlySQL = `current_setting('transaction_read_only')::boolean`

var errReadOnly = errors.New("the server accepts no writes")

// reconnectInterval limits how often connections are replaced, because every call fails during a switchover.
const reconnectInterval = 3 * time.Second

// reconnectAfter replaces the connections of both pools if the error is from a read-only server.
func (b *Backend) reconnectAfter(err error) {
	if !errors.Is(err, errReadOnly) && sqlState(err) != readOnlyTransaction {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.reconnectedAt) < reconnectInterval {
		return
	}
	b.reconnectedAt = time.Now()
	b.pool.Reset()
	if b.shared != nil {
		b.shared.pool.Reset()
	}
}
