package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// Effect is the result of an action on a key or a schedule.
type Effect struct {
	Changed  bool     `json:"changed"` // after a dry run: it would change something
	DryRun   bool     `json:"dry_run"`
	Text     string   `json:"text"`               // what has happened, or what would happen
	Warnings []string `json:"warnings,omitempty"` // why it may not hold
}

// effect returns the Effect of a change, with a text such as "schedule report is paused".
func (a Action) effect(subject, done string) Effect {
	verb := " is "
	if a.DryRun {
		verb = " would be "
	}
	return Effect{Changed: true, DryRun: a.DryRun, Text: subject + verb + done}
}

func (a Action) noEffect(text string) Effect { return Effect{DryRun: a.DryRun, Text: text} }

// checkPause refuses a pause without a reason, because other operators need it.
func (a Action) checkPause(length time.Duration) error {
	switch {
	case length < 0:
		return errors.New("the time is negative: use one above 0")
	case !a.DryRun && strings.TrimSpace(a.Reason) == "":
		return errors.New("the reason is missing: give one for other operators")
	}
	return nil
}

// endAfter returns the end of a pause that begins now. A length of 0 has no end.
func (r *Report) endAfter(length time.Duration) time.Time {
	if length == 0 {
		return time.Time{}
	}
	return r.At.Add(length)
}

// untilText says when a pause ends.
func (r *Report) untilText(end time.Time) string {
	if end.IsZero() {
		return "until it is resumed"
	}
	return "until " + r.utc(end)
}

// PauseKey pauses one key of a receiver, and replaces an earlier pause. A length of 0 has no end. Relays apply it
// within 2 seconds: they take back the key's queued deliveries, and claim no more. Runs that have begun finish.
func PauseKey(
	ctx context.Context, st store.Store, receiver, target string, length time.Duration, action Action,
) (effect Effect, err error) {
	defer wrapError(&err, "pause")
	if err := action.checkPause(length); err != nil {
		return effect, err
	}
	now, state, err := readKey(ctx, st, receiver, target)
	if err != nil {
		return effect, err
	}
	if err := now.checkHasKeys(ctx, st, state); err != nil {
		return effect, err
	}
	pause := &flow.Pause{
		By: store.CleanText(action.By), Reason: store.CleanText(action.Reason),
		Since: cmp.Or(state.Pauses[target].Since, now.At), Until: now.endAfter(length),
	}
	effect = action.effect(keyOf(state.Receiver, target), "paused "+now.untilText(pause.Until))
	if old := now.relaysWithoutPauses(state.Receiver); len(old) > 0 {
		effect.Text += ", but " + ignoredText(old)
	}
	if effect.Warnings, err = now.keyWarnings(ctx, st, state.Receiver, target); err != nil {
		return Effect{}, err
	}
	setting := flow.Setting{Receiver: state.Receiver, Scope: flow.OneKey, Target: target, Pause: pause}
	filter := paused{Lane: now.laneOf(state.Receiver), Receiver: state.Receiver, Target: target, Until: pause.Until}
	if err := now.writeSetting(ctx, st, setting, action, &recorded{Action: "pause", Filter: filter}); err != nil {
		return Effect{}, err
	}
	return effect, nil
}

// ResumeKey ends the pause of one key. Its limits stay.
func ResumeKey(ctx context.Context, st store.Store, receiver, target string, action Action) (effect Effect, err error) {
	defer wrapError(&err, "resume")
	now, state, err := readKey(ctx, st, receiver, target)
	if err != nil {
		return effect, err
	}
	subject := keyOf(state.Receiver, target)
	effect = action.noEffect(subject + " was not paused")
	if _, isPaused := state.Pauses[target]; isPaused {
		setting := flow.Setting{Receiver: state.Receiver, Scope: flow.OneKey, Target: target, Resume: true}
		filter := paused{Lane: now.laneOf(state.Receiver), Receiver: state.Receiver, Target: target}
		if err := now.writeSetting(ctx, st, setting, action, &recorded{Action: "resume", Filter: filter}); err != nil {
			return Effect{}, err
		}
		effect = action.effect(subject, "resumed")
	}
	if pause := now.pauseOf(state.Receiver); pause != nil {
		why, _ := now.describePause(pause)
		effect.Warnings = []string{"its deliveries still wait, because " + why}
	}
	return effect, nil
}

// wrapError begins an error with the name of its action. It must be deferred.
func wrapError(err *error, action string) {
	if *err != nil {
		*err = fmt.Errorf("%s: %w", action, *err)
	}
}

func keyOf(receiver, target string) string { return keyName(target) + " of " + ReceiverName(receiver) }

// readKey returns the state of a key's receiver, under its current name.
func readKey(ctx context.Context, st store.Store, receiver, target string) (*Report, *flow.State, error) {
	switch {
	case receiver == "":
		return nil, nil, errors.New("a key belongs to a receiver: name the receiver")
	case target == "":
		return nil, nil, errors.New("the key is missing: name one")
	case !utf8.ValidString(target) || strings.ContainsRune(target, 0):
		return nil, nil, fmt.Errorf("no delivery can have the key %.80q: correct it", target)
	}
	now, states, err := readLimits(ctx, st, receiver)
	if err != nil {
		return nil, nil, err
	}
	return now, states[now.renames.current(receiver)], nil
}

// checkHasKeys asks this program's declaration, and then the relays. Without both, the newest deliveries decide.
func (r *Report) checkHasKeys(ctx context.Context, st store.Store, state *flow.State) error {
	relays := slices.DeleteFunc(slices.Clone(r.Processes), func(p Process) bool {
		return !obeysPauses(p) || !slices.Contains(p.Queue.Receivers, state.Receiver)
	})
	hasKeys := state.Declared.Keyed
	switch declared := r.registry.Receiver(state.Receiver); {
	case hasKeys:
	case declared != nil:
		hasKeys = declared.Targets != nil
	case len(relays) > 0:
		hasKeys = slices.ContainsFunc(relays, func(p Process) bool { return slices.Contains(p.Queue.Keyed, state.Receiver) })
	default:
		newest, err := st.Deliveries(ctx, store.Filter{Receiver: state.Receiver})
		if err != nil {
			return err
		}
		showNotes(newest)
		newest = slices.DeleteFunc(newest, func(d store.Delivery) bool { return d.Unplanned }) // they have no keys yet
		hasKeys = len(newest) == 0 || slices.ContainsFunc(newest, func(d store.Delivery) bool { return d.Target != "" })
	}
	if !hasKeys {
		return fmt.Errorf("the deliveries of %s have no keys: pause the whole receiver, or declare a key",
			ReceiverName(state.Receiver))
	}
	return nil
}

// keyWarnings says why the pause of a key may not have the expected effect.
func (r *Report) keyWarnings(ctx context.Context, st store.Store, receiver, target string) ([]string, error) {
	warnings, err := warnIfIdle(ctx, st, receiver, target)
	if err != nil || len(r.relaysOf(receiver)) > 0 {
		return warnings, err
	}
	queued, err := st.Matching(ctx, store.Filter{Receiver: receiver, Target: target, Status: waybill.Queued})
	if queued > 0 {
		warnings = append(warnings, fmt.Sprintf("no relay runs to take back %s: start one, or pause the whole receiver",
			words.Count(queued, "queued delivery", "queued deliveries")))
	}
	return warnings, err
}
