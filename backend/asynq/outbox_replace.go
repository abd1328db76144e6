package asynq

import (
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
)

// A row can be due again before Asynq has finished its earlier copy. Asynq finishes a task by its
// id, and would overwrite or delete the new copy. So a relay waits, but not for a killed server.
const (
	activePatience = time.Second
	activeGap      = 10 * time.Millisecond
)

// activeRule says what a new copy does if an earlier one is active.
type activeRule int

const (
	keepActive activeRule = iota
	replaceActive
)

// removeActive returns the messages that were rejected because of an active copy.
func removeActive(result *backend.EnqueueError) (active []waybill.Message) {
	result.Rejected = slices.DeleteFunc(result.Rejected, func(r backend.Rejection) bool {
		if !layout.IsStillActive(r.Err) {
			return false
		}
		active = append(active, r.Message)
		return true
	})
	return active
}
