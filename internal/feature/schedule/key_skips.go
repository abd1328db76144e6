package schedule

import (
	"log/slog"
	"time"
)

// behindFor is how long a relay reports that it is behind after its last skip, even if it has caught up. That is long
// enough for an alert, and for the next round of keys that are due every minute.
const behindFor = 2 * time.Minute

// keySkips reports the times that keys skip because they fire too late. It logs all of them. The status should only blame
// the relays' speed if that was the cause, and not an outage or a failing key. That is the case if the relay has been
// firing pages without a break ever since the skipped time.
type keySkips struct {
	log *slog.Logger

	backlogSince time.Time // by the store's clock; zero while the relay has nothing to fire
	fellBehindAt time.Time
	isCatchingUp bool

	unlogged int // keys
	example  *keyStep
	loggedAt time.Time
}

func (k *keySkips) beginBacklog(now time.Time) {
	if k.backlogSince.IsZero() {
		k.backlogSince = now.Add(-pollEvery)
	}
}

func (k *keySkips) endBacklog() {
	k.backlogSince = time.Time{}
	k.isCatchingUp = false
}

func (k *keySkips) add(steps []*keyStep) {
	for _, s := range steps {
		if !s.hasFired() || s.skipped.IsZero() {
			continue
		}
		k.unlogged++
		k.example = s
		wasOnlyWaiting := s.row.Error == "" && s.skipped.After(k.backlogSince)
		if wasOnlyWaiting {
			k.fellBehindAt = time.Now()
			k.isCatchingUp = true
		}
	}
}

func (k *keySkips) isBehind() bool { return k.isCatchingUp || time.Since(k.fellBehindAt) < behindFor }

func (k *keySkips) logOnceAMinute() {
	if time.Since(k.loggedAt) >= time.Minute {
		k.logNow()
	}
}

func (k *keySkips) logNow() {
	if k.unlogged == 0 {
		return
	}
	k.log.Warn("keys of a schedule fired their latest time, and skipped earlier ones",
		"keys", k.unlogged, "key", k.example.row.Key, "at", k.example.at, "first_skipped", k.example.skipped)
	k.unlogged = 0
	k.loggedAt = time.Now()
}
