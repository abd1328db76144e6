package ability

import (
	"context"
	"time"
)

// Pauser is a queue that its own tools can pause.
type Pauser interface {
	PausedSince(ctx context.Context, queue string) (time.Time, error)
	Unpause(ctx context.Context, queue string) error
}

// PausedBy returns the name that the status shows for the pauses of a queue. It is empty for Asynq.
func PausedBy(queue Pauser) string {
	if named, ok := queue.(interface{ PausedBy() string }); ok {
		return named.PausedBy()
	}
	return ""
}
