package flow

import "time"

// TooLate reports whether a delivery was enqueued after its expiry, or so shortly before that it would probably expire
// in the queue. A relay spends no rate on such a delivery, and so a worker must not run it. Without the margin, a
// backlog would spend the whole rate on deliveries that are about to expire, because the oldest go first.
func TooLate(expiresAfter time.Duration, dueAt, enqueuedAt time.Time) bool {
	margin := min(time.Second, expiresAfter/10)
	return expiresAfter > 0 && enqueuedAt.Sub(dueAt) >= expiresAfter-margin
}
