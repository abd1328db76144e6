package ops

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/text/words"
)

// KeyPause is an operator's pause of one key.
type KeyPause struct {
	Receiver string    `json:"receiver"`
	Target   string    `json:"target"` // the key
	By       string    `json:"by"`
	Reason   string    `json:"reason"`
	Since    time.Time `json:"since"`
	Until    time.Time `json:"until,omitzero"` // zero: until it is resumed
	// IgnoredBy are the running relays of an older release. The pause does not hold while there is one.
	IgnoredBy []string `json:"ignored_by,omitempty"`
	Waiting   int64    `json:"waiting,omitempty"` // deliveries; only the status counts them
	Text      string   `json:"text"`              // all this as one sentence
	Fix       string   `json:"fix"`               // the command that ends it
}

// keyPause returns nil if pause is nil.
func (r *Report) keyPause(receiver, target string, pause *flow.Pause) *KeyPause {
	if pause == nil {
		return nil
	}
	p := &KeyPause{
		Receiver: receiver, Target: target, By: pause.By, Reason: pause.Reason, Since: pause.Since, Until: pause.Until,
		IgnoredBy: r.relaysWithoutPauses(receiver), Fix: command.ResumeKey(receiver, target),
	}
	p.Text = r.pauseText(keyOf(receiver, target), *pause, p.IgnoredBy)
	return p
}

// pauseText describes the pause of a key or a schedule.
func (r *Report) pauseText(subject string, pause flow.Pause, ignoredBy []string) string {
	text := fmt.Sprintf("%s is paused %s, since %s by %s: %s",
		subject, r.untilText(pause.Until), r.utc(pause.Since), Brief(pause.By), Brief(pause.Reason))
	if len(ignoredBy) > 0 {
		text += "; but " + ignoredText(ignoredBy)
	}
	return text
}

func ignoredText(relays []string) string {
	return "the pause does not hold, because relays of an older release ignore it: upgrade " + names(relays)
}

func obeysPauses(p Process) bool { return p.Queue != nil && p.Queue.Pauses }

// relaysOf returns the running relays of a receiver's lane.
func (r *Report) relaysOf(receiver string) []Process {
	lane := r.laneOf(receiver)
	return slices.DeleteFunc(slices.Clone(r.Processes), func(p Process) bool {
		return p.Kind != "relay" || !slices.Contains(p.Lanes, lane)
	})
}

// relaysWithoutPauses returns the names of the relays that ignore the pauses of a receiver's keys.
func (r *Report) relaysWithoutPauses(receiver string) (old []string) {
	for _, relay := range r.relaysOf(receiver) {
		if !obeysPauses(relay) {
			old = append(old, ProcessName(relay.ID))
		}
	}
	return sortedSet(old)
}

// addPausedKeys counts the held deliveries of each paused key. Those behind a failed delivery count as blocked.
func (r *Report) addPausedKeys(ctx context.Context, receiver *Receiver) error {
	w := receiver.Waits
	for _, target := range slices.Sorted(maps.Keys(receiver.flow.Pauses)) {
		wait, err := r.driver.Wait(ctx, receiver.Key, target)
		if err != nil {
			return err
		}
		pause := r.keyPause(receiver.Key, target, wait.Pause)
		if pause == nil { // it has just ended
			continue
		}
		pause.Waiting = wait.Behind
		w.PausedKeys = append(w.PausedKeys, *pause)
		if wait.Reason != flow.Failed {
			w.Paused += wait.Behind
		}
	}
	return nil
}

func (r *Receiver) pausedKeys() []KeyPause {
	if r.Waits == nil {
		return nil
	}
	return r.Waits.PausedKeys
}

func (r *Receiver) isPausedKey(target string) bool {
	return slices.ContainsFunc(r.pausedKeys(), func(p KeyPause) bool { return p.Target == target })
}

// pausedKeyAfter reports whether the pause of a key can have ended the failures of a minute. Attempts that had begun
// before a pause can count in the next minute.
func (r *Receiver) pausedKeyAfter(minute time.Time) bool {
	return slices.ContainsFunc(r.pausedKeys(), func(p KeyPause) bool {
		return p.Waiting > 0 && p.Since.After(minute.Add(-time.Minute))
	})
}

// onlyPausedKeysWait reports whether all that is due belongs to paused keys.
func (r *Receiver) onlyPausedKeysWait() bool {
	return r.Waits != nil && r.Waits.Paused > 0 && r.Waits.Paused >= r.Waiting+r.Retrying+r.Running
}

// findKeyPauses finds the pauses of keys that a relay ignores, and those that an operator has probably forgotten.
func (r *Report) findKeyPauses() {
	for _, receiver := range r.Receivers {
		keys := receiver.pausedKeys()
		if len(keys) > 0 && len(keys[0].IgnoredBy) > 0 {
			r.addFor(receiver, ignoredPause(keyOf(receiver.Key, keys[0].Target), keys[0].IgnoredBy))
		}
		for _, pause := range keys {
			if pause.Waiting == 0 || !r.isForgotten(pause.Since) {
				continue
			}
			r.addFor(receiver, problem.Finding{
				Kind: problem.Paused, Since: pause.Since, Deliveries: pause.Waiting, Target: pause.Target,
				What: fmt.Sprintf("%s is paused since %s by %s: %s",
					keyOf(receiver.Key, pause.Target), r.clock(pause.Since), Brief(pause.By), Brief(pause.Reason)),
				Remedy: problem.Remedy{
					Advice:  words.Count(pause.Waiting, "delivery waits", "deliveries wait") + "; if the reason is gone:",
					Command: pause.Fix,
				},
			})
		}
	}
}

// isForgotten reports whether a pause is so old that it counts as a problem.
func (r *Report) isForgotten(since time.Time) bool {
	return r.At.Sub(since) >= recentTime || r.isAhead(since)
}

func ignoredPause(subject string, relays []string) problem.Finding {
	return problem.Finding{
		Kind: problem.OldRelay,
		What: fmt.Sprintf("a relay of an older release ignores the pause of %s: %s", subject, names(relays)),
	}
}
