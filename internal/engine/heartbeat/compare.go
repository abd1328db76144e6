package heartbeat

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/store"
)

// Alive is how long a process counts as running after a heartbeat.
const Alive = 3 * interval

const (
	patience   = 10 * time.Minute // longest rolling deployment
	repeatGap  = time.Hour        // between two equal log lines
	namesShown = 10
)

// comparison tracks how long running processes have declared different receivers.
type comparison struct {
	since  time.Time            // zero if there is no difference
	logged map[string]time.Time // by message
}

// log compares the running processes with this one. It logs each message once an hour.
func (c *comparison) log(log *slog.Logger, id string, all []store.Process) {
	i := slices.IndexFunc(all, func(p store.Process) bool { return p.ID == id })
	if i < 0 {
		return
	}
	own := all[i]
	same := true
	for _, other := range all {
		if own.SeenAt.Sub(other.SeenAt) > Alive { // both times come from the database's clock
			continue
		}
		here, there := Difference(own.Receivers, other.Receivers)
		if len(here)+len(there) > 0 {
			same = false
			c.logDifference(log, own, other, here, there)
		}
	}
	if same {
		c.since = time.Time{}
	}
}

// logDifference reports two programs at once, and two releases when a deployment should be over.
func (c *comparison) logDifference(log *slog.Logger, own, other store.Process, here, there []string) {
	now := time.Now()
	if c.since.IsZero() {
		c.since = now
	}
	level, text := slog.LevelWarn, "processes declare different receivers: deploy the same release everywhere"
	noneInCommon := len(here) == len(own.Receivers) && len(there) == len(other.Receivers)
	if noneInCommon && len(here) > 0 && len(there) > 0 {
		level = slog.LevelError
		text = "two programs use the same namespace: declare all receivers in both, or use a namespace for each"
	} else if now.Sub(c.since) <= patience {
		return
	}
	if last, logged := c.logged[text]; logged && now.Sub(last) < repeatGap {
		return
	}
	c.logged[text] = now
	log.Log(context.Background(), level, text,
		"process", own.ID, "version", own.Version, "other_process", other.ID, "other_version", other.Version,
		"only_here", here[:min(len(here), namesShown)], "only_there", there[:min(len(there), namesShown)])
}

// Difference returns the names that are in only one of the lists, except those of outboxes.
func Difference(a, b []string) (onlyA, onlyB []string) {
	for _, name := range a {
		if !slices.Contains(b, name) && !stored.OfOutbox(name) {
			onlyA = append(onlyA, name)
		}
	}
	for _, name := range b {
		if !slices.Contains(a, name) && !stored.OfOutbox(name) {
			onlyB = append(onlyB, name)
		}
	}
	return onlyA, onlyB
}
