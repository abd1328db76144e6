package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/text/escape"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) pauseCommand() *cobra.Command {
	var subject pauseSubject
	var length time.Duration
	action := ops.Action{By: operator()}
	cmd := &cobra.Command{
		Use:   "pause LANE | pause RECEIVER [--target KEY]",
		Short: "Pause a lane, a receiver or one of its keys",
		Long: `Pause a lane or a receiver. No new deliveries start, but those that are already running finish,
unless you interrupt them with "bridge cancel --running".

With --target, only that key of the receiver is paused. That takes effect within 2 seconds, and
the key's deliveries keep their order.

The pause lasts until you run "bridge resume", or for the time given with --for. If an earlier
pause lasts at least as long, it stays, unless you add --replace.

If a lane and a receiver have the same name, the name means the lane, so use --receiver to pause
the receiver. If an Asynq queue has the same name as a lane without receivers, the name means
the queue. --queue always selects the queue.`,
		Example: `  bridge pause mail --for 10m --reason 'provider is in maintenance'
  bridge pause --receiver crm.sync --reason 'wrong token, see ticket 4711'
  bridge pause crm.sync --target acme --reason 'acme is moving to a new CRM'`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withSubject(cmd, args, &subject, func(st store.Store) error {
				effect, err := subject.pause(cmd.Context(), st, length, action)
				if err != nil {
					return err
				}
				effect.Warnings = append(effect.Warnings, subject.warnings...)
				return a.printEffect(cmd, effect)
			})
		},
	}
	subject.addFlags(cmd)
	addPauseFlags(cmd, &length, &action)
	addEffectFlags(cmd, &action)
	return cmd
}

// pauseSubject is what a pause concerns: a lane, a receiver, or a key of a receiver.
type pauseSubject struct {
	lane, receiver, target string
	warnings               []string // about another meaning of the name
}

func (s *pauseSubject) addFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&s.receiver, "receiver", "", "`name` of the receiver; use this if a lane has the same name")
	cmd.Flags().Func("target", "only this `key` of the receiver", once(&s.target))
}

// withSubject opens the store, and completes the subject from the command's argument.
func (a *app) withSubject(cmd *cobra.Command, args []string, s *pauseSubject, f func(st store.Store) error) error {
	name := strings.Join(args, "")
	if len(args) == 0 && s.receiver == "" {
		return usagef("name a lane, or a receiver with --receiver")
	}
	if s.target != "" && name != "" && s.receiver != "" && name != s.receiver {
		return usagef("--target needs one receiver, and no lane: remove %q or --receiver", name)
	}
	return a.withStore(cmd, func(st store.Store) (err error) {
		switch {
		case s.target != "": // only receivers have keys
			s.receiver, err = console.ReceiverKey(cmd.Context(), st, cmp.Or(s.receiver, name))
		case s.receiver != "":
			s.lane = name
			s.receiver, err = console.ReceiverKey(cmd.Context(), st, s.receiver)
		default:
			err = s.setName(cmd, st, name)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", cmd.Name(), err)
		}
		return f(st)
	})
}

// setName reads a name without a flag. It warns if an Asynq queue has the name too, and is not meant.
func (s *pauseSubject) setName(cmd *cobra.Command, st store.Store, name string) (err error) {
	ctx, queue := cmd.Context(), stored.AsynqOutbox(name)
	s.lane, s.receiver, err = console.LaneOrReceiver(ctx, st, name)
	if err != nil {
		return err
	}
	if s.receiver == queue && cmd.Name() == "resume" { // no other form ends the pause of a lane without receivers
		pauses, err := st.Pauses(ctx)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(pauses, func(p store.Pause) bool { return p.Lane == name && p.Receiver == "" }) {
			s.lane, s.receiver = name, ""
		}
	}
	found, err := console.ReceiverKey(ctx, st, stored.ShownName(queue))
	if found == queue && s.receiver != queue {
		s.warnings = []string{"this does not affect queue " + name + ": for that, write --queue " + escape.Shell(name)}
	}
	return err
}

func (s pauseSubject) pause(
	ctx context.Context, st store.Store, length time.Duration, action ops.Action,
) (ops.Effect, error) {
	if err := checkPauseReason(action); err != nil {
		return ops.Effect{}, err
	}
	now, err := st.Now(ctx)
	if err != nil {
		return ops.Effect{}, err
	}
	did, err := s.apply(ctx, st, command.Action{Verb: command.ToPause, For: length}, action)
	switch {
	case s.target != "" || !did.Effect.Changed:
	case action.DryRun:
		did.Effect.Text = targetText(s.lane, s.receiver) + " would be paused"
	default:
		did.Effect.Text = pauseText(did.Pause, now)
	}
	return did.Effect, err
}

func (s pauseSubject) apply(ctx context.Context, st store.Store, asked command.Action, how ops.Action) (console.Result, error) {
	asked.Lane, asked.Receiver, asked.Target = s.lane, s.receiver, s.target
	return console.Apply(ctx, st, asked, how)
}

func targetText(lane, receiver string) string {
	if name := stored.ShownName(receiver); name != receiver { // as in "queue bulk"
		return printable(name)
	}
	if receiver != "" {
		return "receiver " + printable(receiver)
	}
	return "lane " + printable(lane)
}

func pauseText(pause store.Pause, now time.Time) string {
	end := "until it is resumed"
	if !pause.Until.IsZero() {
		end = fmt.Sprintf("until %s UTC, %s from now", phrase.Clock(pause.Until, now), phrase.Span(pause.Left))
	}
	paused, why := " is paused ", fmt.Sprintf("by %s at %s UTC", printable(pause.By), phrase.Clock(pause.Since, now))
	switch pause.Cause {
	case store.Throttled:
		paused, why = " is paused automatically ", "because its destination asked Waybill to wait"
	case store.Quarantined:
		paused, why = " is paused automatically ", "because it seems to crash its workers"
	case store.SlotsHeld:
		paused, why = " is paused automatically ", "because it was occupying slots that other receivers need"
	}
	subject := targetText(pause.Lane, pause.Receiver)
	if pause.AsynqQueue != "" {
		subject = "queue " + printable(pause.AsynqQueue)
	}
	return subject + paused + end + " (" + why + "): " + printable(pause.Reason)
}

// printOtherPauses prints the pauses of keys and schedules that no problem names. separator goes before the first.
func (a *app) printOtherPauses(out io.Writer, report *ops.Report, separator string) {
	printOne := func(text, fix string) {
		fmt.Fprint(out, separator)
		a.printPause(out, text, fix)
		separator = ""
	}
	for _, receiver := range report.Receivers {
		if receiver.Waits == nil {
			continue
		}
		for _, pause := range receiver.Waits.PausedKeys {
			names := func(p ops.Problem) bool { return p.Receiver == pause.Receiver && p.Target == pause.Target }
			if !slices.ContainsFunc(report.Problems, names) {
				waiting := plural(pause.Waiting, "delivery is waiting", "deliveries are waiting")
				printOne(pause.Text+"; "+phrase.For(pause.Receiver).Say(waiting), pause.Fix)
			}
		}
	}
	for _, schedule := range report.Schedules {
		if schedule.Pause != nil {
			printOne(schedule.Pause.Text, schedule.Pause.Fix)
		}
	}
}

func (a *app) printPause(out io.Writer, text, fix string) {
	fmt.Fprintln(out, printable(text))
	a.printFix(out, fix)
}

// addEffectFlags adds the flags of a command that prints an ops.Effect.
func addEffectFlags(cmd *cobra.Command, action *ops.Action) {
	withJSON(cmd).Flags().BoolVar(&action.DryRun, "dry-run", false, "print what would happen, without changing anything")
}

// addPauseFlags adds the length and the reason of a pause to a command that has its RunE.
func addPauseFlags(cmd *cobra.Command, length *time.Duration, action *ops.Action) {
	cmd.Flags().DurationVar(length, "for", 0, "how long to pause (default until you resume it)")
	cmd.Flags().StringVar(&action.Reason, "reason", "", "why you are pausing it, shown in the status (required)")
	cmd.Flags().BoolVar(&action.Replace, "replace", false, "replace an earlier pause, even if it would last longer")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("for") && *length <= 0 {
			return usagef("--for %s: use a time above 0", *length)
		}
		return run(cmd, args)
	}
}

// checkPauseReason repeats a check of package ops, whose error can't name the flag because the API also returns it.
func checkPauseReason(action ops.Action) error {
	if !action.DryRun && strings.TrimSpace(action.Reason) == "" {
		return errors.New("pause: the reason is missing: give one for other operators with --reason")
	}
	return nil
}

func (a *app) printEffect(cmd *cobra.Command, effect ops.Effect) error {
	return printAs(cmd, effect, func(out io.Writer) {
		fmt.Fprintln(out, printable(effect.Text))
		for _, warning := range effect.Warnings {
			fmt.Fprintln(out, "warning:", printable(a.renamed(warning)))
		}
	})
}
