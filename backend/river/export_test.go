package river

import "time"

// SetCloseTimeout changes how long a stop waits for the database. Call it before the stop.
func (b *Backend) SetCloseTimeout(d time.Duration) { b.closeTimeout = d }
