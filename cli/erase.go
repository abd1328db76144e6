package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) eraseCommand() *cobra.Command {
	var request ops.EraseRequest
	var events, payload string
	var yes bool
	action := ops.Action{By: operator()}
	cmd := &cobra.Command{
		Use:   "erase --event ID | erase --payload KEY=VALUE",
		Short: "Erase the payloads, headers and errors of events",
		Long: `Erase the payloads and headers of finished events, the errors and answers of their deliveries,
and the failure events that quote them. Their rows, dedupe keys, correlation ids and targets stay.
You can't undo this, or retry or replay the events afterwards.

--payload and --correlation-id search all events, however old they are, which can take a while.
The value has to match exactly. KEY is a field of the payload, or a path such as customer.email.
In a list, any element can match. If several services have matching events, add --service.

If one of the events is unfinished or has a failed delivery, nothing is erased, and the error
tells you what to do first. The log of actions gets the events' ids and your reason, but never
the value that you searched for.`,
		Example: `  bridge erase --payload customer.email=ann@example.org --dry-run
  bridge erase --event 4711,4712 --reason 'ticket 381'`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			request.PayloadKey, request.PayloadValue, _ = strings.Cut(payload, "=")
			if events != "" {
				request.Events, err = parseIDs(strings.Split(events, ","))
			}
			switch {
			case err != nil:
				return err
			case cmp.Or(events, payload, request.DedupeKey, request.CorrelationID) == "":
				return usagef("select events with --event, --dedupe-key, --correlation-id or --payload")
			case payload != "" && (request.PayloadKey == "" || request.PayloadValue == ""):
				return usagef("--payload: write KEY=VALUE, as in id=4711 or customer.email=ann@example.org")
			}
			return a.withStore(cmd, func(st store.Store) error { return erase(cmd, st, request, action, yes) })
		},
	}
	flags := cmd.Flags()
	flags.Func("event", "erase the events with these `ids`, as in 41,42", once(&events))
	flags.Func("dedupe-key", "erase the event with this dedupe `key`", once(&request.DedupeKey))
	flags.Func("correlation-id", "erase the events with this correlation `id`", once(&request.CorrelationID))
	flags.Func("payload", "erase the events with `KEY=VALUE` in their payload", once(&payload))
	flags.Func("event-name", "only the matching events with this `name`", once(&request.EventName))
	flags.BoolVar(&action.DryRun, "dry-run", false, "print which events would be erased, without changing anything")
	flags.BoolVar(&yes, "yes", false, "don't ask for confirmation")
	flags.StringVar(&action.Reason, "reason", "", reasonUsage)
	return cmd
}

// erase asks even for a single event, because nothing can bring it back.
func erase(cmd *cobra.Command, st store.Store, request ops.EraseRequest, action ops.Action, yes bool) error {
	action.Set = new(ops.Set)
	preview := action
	preview.DryRun = true
	found, err := ops.Erase(cmd.Context(), st, request, preview)
	if err != nil {
		return err
	}
	if found.Unsearched > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "couldn't search %s whose payload was already deleted: to erase the headers and errors "+
			"of such an event, select it by its id, dedupe key or correlation id\n", plural(found.Unsearched, "event", "events"))
	}
	if found.OfOthers > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "left out %s of other services: repeat the command with each one's --service\n",
			plural(found.OfOthers, "matching event", "matching events"))
	}
	var lines, names []string
	for ids := range slices.Chunk(found.Events, console.PageSize) {
		events, err := st.Events(cmd.Context(), store.EventFilter{IDs: ids, NoPayload: true, Limit: -1})
		if err != nil {
			return err
		}
		for _, event := range events {
			name := printable(stored.ShownName(event.Name))
			lines, names = append(lines, fmt.Sprintf("event %d %s\n", event.ID, name)), append(names, name)
		}
	}
	switch {
	case len(found.Events) == 0 && found.OfOthers > 0:
		return exitStatus(1)
	case len(found.Events) == 0 && request.Events == nil: // a script must not take a mistyped key for an erasure
		return errors.New("erase: no event matches, or the matching ones were already erased: check the values, which have to match exactly")
	case action.DryRun:
		fmt.Fprintf(cmd.OutOrStdout(), "would be erased: %d\n%s", len(found.Events), strings.Join(lines, ""))
		return nil
	case len(found.Events) > 0 && !yes && onTerminal(cmd):
		if err := confirm(cmd, plural(len(found.Events), "event", "events")+" named "+
			phrase.List(slices.Compact(slices.Sorted(slices.Values(names))))+" will be erased, which can't be undone"); err != nil {
			return err
		}
	}
	erased, err := ops.Erase(cmd.Context(), st, request, action)
	if err == nil || len(erased.Events) > 0 {
		fmt.Fprintf(cmd.OutOrStdout(), "erased: %d\n", len(erased.Events))
	}
	return err
}
