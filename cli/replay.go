package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/text/words"
)

func (a *app) replayCommand() *cobra.Command {
	var r action
	asked := command.Action{Verb: command.ToReplay}
	cmd := &cobra.Command{
		Use:   "replay EVENT… | replay --receiver KEY [EVENT…] | replay --all-receivers",
		Short: "Deliver past events to receivers that missed them",
		Long: `Deliver past events to a receiver that missed them, for example because you added it later.

The command goes through all recorded events, or those that you select with ids and flags. If
you give event ids without --receiver, it replays them for all receivers. It skips events that
the receiver already has a delivery for, unless you add --new-targets or --reopen, and it never
changes an unfinished delivery. The failure event of a delivery that is no longer failed
is only replayed if you name it by its id.

A scheduled delivery gets the same due time that it would have had when its event was fired.
--limit never stops partway through a receiver's targets for one event.

Without a receivers file, the command uses the receivers that workers have recorded. For one
with keys or targets, --new-targets, --reopen and --early need its code, and so does any replay
if it only runs the latest event. Then run this command from the program that declares it.`,
		Example: `  bridge replay --receiver audit.log --since 7d
  bridge replay --receiver audit.log --event-name order.placed --dry-run
  bridge replay --reopen 41 42`,
		Annotations: map[string]string{notForTasks: "true"},
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if kind, ids := cutKind(args); kind == ofEvent {
				args = ids
			}
			if asked.Events, err = parseIDs(args); err != nil {
				return err
			}
			switch {
			case asked.AllReceivers && asked.Receivers != nil:
				return usagef("use --receiver or --all-receivers, not both")
			case !asked.AllReceivers && asked.Receivers == nil && asked.Events == nil:
				return usagef("name the receiver with --receiver, name events, or use --all-receivers")
			case asked.Reopen && asked.Events == nil && asked.EventName == "" && asked.Since.IsZero():
				return usagef("--reopen would send every recorded event again: name events, or use --event-name or --since")
			}
			return a.withChange(cmd, nil, asked, func(c *console.Change) error { return replay(cmd, &r, c) })
		},
	}
	flags := cmd.Flags()
	flags.Func("receiver", "receiver `name`; can be repeated", func(key string) error {
		if key == "" {
			return errEmpty
		}
		asked.Receivers = append(asked.Receivers, key)
		return nil
	})
	flags.Func("event-name", "only events with this `name`", once(&asked.EventName))
	flags.Func("since", "only events recorded since this `time`, as in 90m, 2d or 06:33 (UTC)", sinceTime(&asked.Since))
	flags.Func("until", "only events recorded by this `time`", untilTime(&asked.Until))
	addOptionFlags(flags, &asked)
	r.addFlags(cmd, "deliveries")
	return cmd
}

func replay(cmd *cobra.Command, r *action, asked *console.Change) error {
	var did console.Result
	r.done, r.change = "replayed", applying(asked, &did)
	r.question = func(string) string {
		text := words.Grouped(did.Count-did.Reopened) + " missed deliveries"
		if len(asked.Receivers) == 1 {
			text += ofReceiver(asked.Receivers[0])
		}
		text += " will be created"
		if asked.Reopen {
			text += ", and " + words.Grouped(did.Reopened) + " finished ones will be sent again"
		}
		return text + alsoEarly(asked.Early)
	}
	changed, err := r.run(cmd)
	if asked.Reopen && (err == nil || changed > 0) {
		fmt.Fprintf(cmd.OutOrStdout(), "%s: %d\n%s: %d\n", r.would("added"), changed-did.Reopened, r.would("reopened"), did.Reopened)
	}
	if did.Note != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), did.Note)
	}
	if err != nil {
		return err
	}
	if changed < len(asked.Events) || (changed == 0 && asked.Receivers == nil && did.Note == "") {
		fmt.Fprintln(cmd.ErrOrStderr(), replaySkips)
	}
	return nil
}

const replaySkips = "a replay skips an event if the receiver doesn't listen for it or has no target for it, if it was suppressed, " +
	"if its payload is deleted, or if it already has a delivery; --reopen sends finished deliveries again"
