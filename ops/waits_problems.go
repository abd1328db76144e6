package ops

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/text/secrets"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// oldRelays returns the names of the lane's running relays that ignore order and limits.
func (r *Report) oldRelays(lane string) (old []string) {
	for _, process := range r.Processes {
		if process.Queue != nil && !process.Queue.Flow && slices.Contains(process.Lanes, lane) {
			old = append(old, ProcessName(process.ID))
		}
	}
	return old
}

// findOldRelays finds lanes with rules or turns, and with a relay of an older release.
func (r *Report) findOldRelays() {
	for _, lane := range r.Lanes {
		old := r.oldRelays(lane.Name)
		receivers := slices.DeleteFunc(slices.Clone(r.Receivers), func(receiver *Receiver) bool {
			return receiver.Lane != lane.Name || receiver.flow == nil
		})
		if len(old) == 0 || len(receivers) == 0 {
			continue
		}
		keys := keysOf(receivers)
		effect := "it can exceed their limits, and never claims deliveries that wait for their turn"
		since, deliveries, wait := r.wait(receivers)
		if len(old) == lane.Relays {
			r.affected(problem.OldRelay, func(receiver *Receiver) bool { return slices.Contains(receivers, receiver) })
			effect = "no other relay runs, and " + effect + ": " + wait
		}
		r.add(problem.Finding{
			Kind: problem.OldRelay, Receivers: keys, Lane: lane.Name, Since: since, Deliveries: deliveries,
			What: fmt.Sprintf("a relay of an older release ignores the order and the limits of %s: %s",
				names(keys), names(old)),
			Details: []string{effect},
		})
	}
}

// findBlocked finds ordered keys that wait for an operator. Like findFailed, it leaves the
// receiver to the other rules, because its other keys go on.
func (r *Report) findBlocked(ctx context.Context, st store.Store) error {
	for _, receiver := range r.Receivers {
		if !receiver.isBlocked() {
			continue
		}
		w := receiver.Waits
		key := w.BlockedKeys[0]
		if i := slices.IndexFunc(w.BlockedKeys, func(key BlockedKey) bool { return key.Behind > 0 }); i >= 0 {
			key = w.BlockedKeys[i]
		}
		failed, err := st.Deliveries(ctx, store.Filter{IDs: []int64{key.Delivery}})
		if err != nil {
			return err
		}
		found := problem.Finding{
			Kind: problem.Blocked, Since: key.Since, Deliveries: w.Blocked,
			What: receiver.Key + ": " + blockedText(key.Target, key.Delivery, key.Behind),
		}
		if len(failed) > 0 {
			found.Details = []string{Brief(failed[0].LastError)}
		}
		if others := receiver.flow.Keys[flow.Failed] - 1; others > 0 {
			found.What += fmt.Sprintf("; %s blocked, and %s in all",
				words.Count(others, "more key is", "more keys are"), words.Count(w.Blocked, "waits", "wait"))
		} else {
			found.Delivery = key.Delivery
		}
		r.addFor(receiver, found)
	}
	return nil
}

func (r *Receiver) isBlocked() bool { return r.Waits != nil && r.Waits.Blocked > 0 }

// onlyBlocks reports whether the problem blocked names all failed deliveries.
func (r *Receiver) onlyBlocks() bool { return r.isBlocked() && r.Failed <= r.flow.Keys[flow.Failed] }

func blockedText(target string, delivery, behind int64) string {
	return fmt.Sprintf("%s is blocked by delivery %d, which failed; %s behind it",
		keyName(target), delivery, words.Count(behind, "waits", "wait"))
}

// findLimited finds backlogs that grow because of a limit. One that shrinks is the purpose of the limit.
func (r *Report) findLimited() {
	grows := func(receiver *Receiver) bool {
		return receiver.isLimited() && r.waitsFor(receiver, lateAfter) && receiver.State == "grows" && !receiver.isBlocked()
	}
	for _, receiver := range r.affected(problem.Limited, grows) {
		found := problem.Finding{
			Kind: problem.Limited, Since: receiver.waits, Deliveries: receiver.Waits.Limited,
			What: fmt.Sprintf("the backlog of %s grows: %s", receiver.Key, receiver.Waits.Text),
		}
		if in := receiver.InPerMinute; in != nil {
			found.Details = []string{fmt.Sprintf("%.0f come in and %.0f are done each minute", *in, receiver.DonePerMinute)}
		}
		if reason := flow.Reason(receiver.Waits.Reason); reason == flow.Order || reason == flow.Deferred {
			found.Remedy = problem.Remedy{
				Advice:  "more workers do not help, but shorter runs or more keys do; this shows the runs:",
				Command: command.Running,
			}
		}
		r.addFor(receiver, found)
	}
}

// readRetries finds since when deliveries fail. With order or limits their due time does not say
// that, because a delivery can wait for hours before its first attempt.
func (r *Report) readRetries(ctx context.Context, st store.Store) error {
	for _, receiver := range r.Receivers {
		if receiver.flow == nil || receiver.Retrying == 0 || !r.owes(receiver, lateAfter) {
			continue
		}
		known, _, _ := strings.Cut(receiver.LastError, secrets.Hidden)
		rows, err := st.Deliveries(ctx, store.Filter{
			Receiver: receiver.Key, Status: waybill.Pending, Error: strings.TrimSpace(known), Limit: claimedRead,
		})
		if err != nil {
			return err
		}
		rows = slices.DeleteFunc(rows, func(row store.Delivery) bool { return row.LastError == "" })
		if len(rows) == 0 {
			continue
		}
		attempts, err := st.History(ctx, store.HistoryFilter{Delivery: rows[len(rows)-1].ID, Limit: claimedRead})
		if err != nil {
			return err
		}
		for _, attempt := range attempts { // newest first
			if waybill.Status(attempt.Outcome).Settled() {
				break
			}
			receiver.retryingSince = attempt.EndedAt
			if r.isAhead(attempt.EndedAt) { // its backoff ends too late
				receiver.retryingSince = receiver.Oldest
			}
		}
	}
	return nil
}

// retriesSince returns since when the oldest delivery with a failed attempt counts as failing.
func (r *Receiver) retriesSince() time.Time {
	if r.flow != nil {
		return r.retryingSince
	}
	return r.Oldest
}

// retriesFor is owes for the deliveries that wait for another attempt.
func (r *Report) retriesFor(receiver *Receiver, length time.Duration) bool {
	since := receiver.retriesSince()
	return receiver.Retrying > 0 && !since.IsZero() && r.At.Sub(since) >= length && !r.pausedBy(receiver, "")
}

// changedLimits returns the receivers whose rules may have changed since a time. A change releases
// the queued deliveries, so workers then get stale messages although the lease is long enough.
func (r *Report) changedLimits(ctx context.Context, st store.Store, since time.Time) (map[string]bool, error) {
	changed := map[string]bool{}
	for _, receiver := range r.Receivers {
		changed[receiver.Key] = receiver.Flow != nil && slices.ContainsFunc(r.Processes, func(p Process) bool {
			// A new relay writes the declared rules.
			return p.Kind == "relay" && slices.Contains(p.Lanes, receiver.Lane) && p.StartedAt.After(since)
		})
	}
	// The records also have the resets, which leave no setting.
	after, err := idBefore(ctx, st, since)
	if err != nil {
		return nil, err
	}
	events, err := st.Events(ctx, store.EventFilter{Name: actionEvent, After: after, Limit: -1})
	for _, event := range events {
		var record struct {
			Action string
			Filter struct{ Receiver string }
		}
		if json.Unmarshal(event.Payload, &record) == nil && record.Action == "limit" {
			for _, key := range r.renames.keys(record.Filter.Receiver) {
				changed[key] = true
			}
		}
	}
	return changed, err
}
