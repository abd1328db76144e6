package heartbeat

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/port"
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

	subscribers []string // other programs need not declare them
}

// check logs differences. It reads the subscriptions only if there is one that the known subscribers do not explain.
func (c *comparison) check(
	ctx context.Context, from port.Subscriptions, log *slog.Logger, id string, all []store.Process,
) {
	if _, others := c.different(id, all); len(others) > 0 {
		if subscriptions, err := from.Subscriptions(ctx); err == nil { // else the known ones must do
			c.subscribers = nil
			for _, subscription := range subscriptions {
				c.subscribers = append(c.subscribers, subscription.Receiver)
			}
		}
	}
	c.log(log, id, all)
}

// shared returns a process with the receivers that all programs must declare.
func (c *comparison) shared(process store.Process) store.Process {
	subscribes := func(receiver string) bool { return slices.Contains(c.subscribers, receiver) }
	process.Receivers = slices.DeleteFunc(slices.Clone(process.Receivers), subscribes)
	return process
}

// different returns this process, and the running ones with other receivers.
func (c *comparison) different(id string, all []store.Process) (own store.Process, others []store.Process) {
	i := slices.IndexFunc(all, func(p store.Process) bool { return p.ID == id })
	if i < 0 {
		return own, nil
	}
	own = c.shared(all[i])
	for _, other := range all {
		other = c.shared(other)
		here, there := Difference(own.Receivers, other.Receivers)
		if len(here)+len(there) > 0 && own.SeenAt.Sub(other.SeenAt) <= Alive { // both times are the database's
			others = append(others, other)
		}
	}
	return own, others
}

// log compares the running processes with this one. It logs each message once an hour.
func (c *comparison) log(log *slog.Logger, id string, all []store.Process) {
	own, others := c.different(id, all)
	for _, other := range others {
		c.logDifference(log, own, other)
	}
	if len(others) == 0 {
		c.since = time.Time{}
	}
}

// logDifference reports two programs at once, and two releases when a deployment should be over.
func (c *comparison) logDifference(log *slog.Logger, own, other store.Process) {
	here, there := Difference(own.Receivers, other.Receivers)
	now := time.Now()
	if c.since.IsZero() {
		c.since = now
	}
	level, text := slog.LevelWarn, "processes declare different receivers: deploy the same release everywhere"
	noneInCommon := len(here) == len(own.Receivers) && len(there) == len(other.Receivers)
	if noneInCommon && len(here) > 0 && len(there) > 0 {
		level = slog.LevelError
		text = "two programs use the same namespace: declare all receivers in both, " +
			"set Subscribe and a lane for each program, or use a namespace for each"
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
