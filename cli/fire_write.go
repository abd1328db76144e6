package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/store"
)

// A batch is written when it reaches one of these sizes.
const (
	chunkEvents = 500
	chunkBytes  = 1 << 20
)

// fire writes events in one transaction and prints how many deliveries they have. file is the
// name of their input, or empty.
func (a *app) fire(cmd *cobra.Command, file string, total int, events func(write func(givenEvent) error) error) error {
	if err := a.declareSome(nil); err != nil {
		return err
	}
	st, err := a.openStore(cmd, 0)
	if err != nil {
		return err
	}
	batch, ignored := eventBatch{file: file}, ignoredNames{receivers: a.registry.Receivers("")}
	progress := newLineProgress(cmd.ErrOrStderr(), "written", total)
	err = st.Transaction(cmd.Context(), "", func(ctx context.Context, _ any, in store.Store) error {
		err := port.Of(in).LockKeys(ctx, func(each func(any) error) error {
			return events(func(event givenEvent) error { return each(event.envelope()) })
		})
		if err != nil {
			return err
		}
		err = events(func(event givenEvent) error {
			ignored.check(&event.Event)
			progress.add(event.size)
			return batch.add(ctx, in, event)
		})
		if err != nil {
			return err
		}
		return batch.write(ctx, in)
	})
	progress.clear()
	fired := plural(total, "event", "events")
	if errors.Is(err, waybill.ErrDuplicate) {
		return fmt.Errorf("nothing was written: %w", err)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", fired, err)
	}
	if len(ignored.names) > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s: warning: no receiver is declared for %s\n", a.root.Name(), ignored.list())
	}
	if !batch.uncounted {
		fired += ", " + plural(batch.deliveries, "delivery", "deliveries")
	}
	fmt.Fprintln(cmd.OutOrStdout(), "fired", fired)
	return nil
}

// eventBatch has the events of the next statement.
type eventBatch struct {
	file       string
	events     []givenEvent
	size       int
	deliveries int  // of all batches
	uncounted  bool // a role that only fires cannot read deliveries
}

func (b *eventBatch) add(ctx context.Context, in store.Store, event givenEvent) error {
	b.events, b.size = append(b.events, event), b.size+event.size
	if len(b.events) < chunkEvents && b.size < chunkBytes {
		return nil
	}
	return b.write(ctx, in)
}

func (b *eventBatch) write(ctx context.Context, in store.Store) error {
	if len(b.events) == 0 {
		return nil
	}
	envelopes := make([]any, len(b.events))
	for i, event := range b.events {
		envelopes[i] = event.envelope()
	}
	ids, err := in.FireAll(ctx, envelopes...)
	if err != nil {
		return b.withLine(err)
	}
	if b.events, b.size = nil, 0; b.uncounted {
		return nil
	}
	written, err := in.Matching(ctx, store.Filter{Events: ids})
	if b.uncounted = isDenied(err); b.uncounted {
		return nil
	}
	b.deliveries += written
	return err
}

// withLine adds the line of a duplicate to an error.
func (b *eventBatch) withLine(err error) error {
	if duplicate, ok := errors.AsType[*waybill.DuplicateError](err); ok && b.file != "" {
		for _, event := range slices.Backward(b.events) {
			if event.dedupeKey == duplicate.Key {
				return fmt.Errorf("%s:%d: dedupe key %w", b.file, event.line, duplicate)
			}
		}
	}
	return err
}

func isDenied(err error) bool {
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	return ok && refusal.Code == "42501"
}

const ignoredShown = 5

// ignoredNames collects the first names of events without a receiver, because they may be misspelled.
type ignoredNames struct {
	receivers []*waybill.Receiver
	names     []string // sorted
}

func (n *ignoredNames) check(event *waybill.Event) {
	named := &waybill.Event{Name: event.Name}
	at, known := slices.BinarySearch(n.names, event.Name)
	if known || at > ignoredShown || slices.ContainsFunc(n.receivers, func(r *waybill.Receiver) bool { return r.Accepts(named) == nil }) {
		return
	}
	n.names = slices.Insert(n.names[:min(len(n.names), ignoredShown)], at, event.Name)
}

func (n *ignoredNames) list() string {
	shown := make([]string, len(n.names))
	for i, name := range n.names {
		if shown[i] = printable(name); i == ignoredShown {
			shown[i] = "…"
		}
	}
	return strings.Join(shown, ", ")
}
