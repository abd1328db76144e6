package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) replayCommand() *cobra.Command {
	var r replayFlags
	cmd := &cobra.Command{
		Use:   "replay EVENT… | replay --receiver KEY [EVENT…] | replay --all-receivers",
		Short: "Deliver past events to receivers that missed them",
		Long: `Deliver past events to a receiver that missed them, for example because you added it later.

The command goes through all recorded events, or those that you select with ids and flags. If
you give event ids without --receiver, it replays them for all receivers. It skips events that
the receiver already has a delivery for, unless you add --new-targets or --reopen, and it never
changes an unfinished delivery.

A scheduled delivery gets the same due time that it would have had when its event was fired.
--limit never stops partway through a receiver's targets for one event.

Without a receivers file, the command uses the receivers that workers have recorded. For one
with keys or targets, --new-targets, --reopen and --early need its code, and so does any replay
if it only runs the latest event. Then run this command from the program that declares it.`,
		Example: `  bridge replay --receiver audit.log --since 7d
  bridge replay --receiver audit.log --event-name order.placed --dry-run
  bridge replay --reopen 41 42`,
		Annotations: map[string]string{globalsInHelp: writerFlags, notForTasks: "true"},
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if kind, ids := cutKind(args); kind == ofEvent {
				args = ids
			}
			if r.Events.IDs, err = parseIDs(args); err != nil {
				return err
			}
			if err := r.check(); err != nil {
				return err
			}
			return a.withStore(cmd, func(st store.Store) error { return r.run(cmd, st) })
		},
	}
	flags := cmd.Flags()
	flags.Func("receiver", "receiver `name`; can be repeated", func(key string) error {
		if key == "" {
			return errEmpty
		}
		r.Receivers = append(r.Receivers, key)
		return nil
	})
	flags.BoolVar(&r.all, "all-receivers", false, "all receivers that this program declares, or else all recorded ones")
	flags.Func("event-name", "only events with this `name`", once(&r.Events.Name))
	flags.Func("since", "only events recorded since this `time`, as in 90m, 2d or 06:33 (UTC)",
		sinceTime(&r.Events.Since))
	flags.BoolVar(&r.NewTargets, "new-targets", false, "include targets added after the event")
	flags.BoolVar(&r.Reopen, "reopen", false,
		"also resend succeeded, failed and cancelled deliveries; implies --new-targets")
	flags.BoolVar(&r.Early, "early", false, "make scheduled deliveries due now too")
	r.addFlags(cmd, "deliveries")
	return cmd
}

type replayFlags struct {
	action
	ops.ReplayRequest
	all bool
}

func (r *replayFlags) check() error {
	switch {
	case r.all && r.Receivers != nil:
		return usagef("use --receiver or --all-receivers, not both")
	case !r.all && r.Receivers == nil && r.Events.IDs == nil:
		return usagef("name the receiver with --receiver, name events, or use --all-receivers")
	case r.Reopen && r.Events.IDs == nil && r.Events.Name == "" && r.Events.Since.IsZero():
		return usagef("--reopen would send every recorded event again: name events, or use --event-name or --since")
	}
	return nil
}

func (r *replayFlags) run(cmd *cobra.Command, st store.Store) error {
	var did ops.Replayed
	r.done = "replayed"
	r.question = func(string) string {
		text := words.Grouped(did.Added) + " missed deliveries"
		if len(r.Receivers) == 1 {
			text += ofReceiver(r.Receivers[0])
		}
		text += " will be created"
		if r.Reopen {
			text += ", and " + words.Grouped(did.Reopened) + " finished ones will be sent again"
		}
		return text + r.alsoEarly()
	}
	r.change = func(ctx context.Context, limit int, action ops.Action) (_ int, err error) {
		r.Events.Limit = limit
		did, err = ops.ReplayAll(ctx, st, r.ReplayRequest, action)
		return did.Added + did.Reopened, err
	}
	changed, err := r.action.run(cmd)
	if r.Reopen && (err == nil || changed > 0) {
		fmt.Fprintf(cmd.OutOrStdout(), "%s: %d\n%s: %d\n", r.would("added"), did.Added, r.would("reopened"), did.Reopened)
	}
	if err != nil {
		return err
	}
	for _, receiver := range r.Receivers {
		why := func(id int64) (string, error) { return ops.NotReplayed(cmd.Context(), st, receiver, id) }
		if err := explainIDs(cmd, "event", r.Events.IDs, changed, why); err != nil {
			return err
		}
	}
	if changed > 0 || r.Receivers != nil {
		return nil
	}
	if !r.Reopen {
		fmt.Fprintln(cmd.OutOrStdout(), "add --reopen to send finished deliveries again")
	} else if r.Events.IDs != nil {
		fmt.Fprintln(cmd.OutOrStdout(), "add --receiver to see the reason for each event")
	}
	return nil
}
