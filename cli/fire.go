package cli

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

func (a *app) fireCommand() *cobra.Command {
	var payload, file string
	var event waybill.Event
	var envelope waybill.Envelope
	cmd := &cobra.Command{
		Use:   "fire NAME --payload JSON | fire --file FILE",
		Short: "Write events, with one delivery for each receiver",
		Long: `Write events, with one delivery for each receiver.

In a --file, each line is one event: {"name": …, "payload": …}. A line can also have
version, headers, dedupe_key, occurred_at and correlation_id. All events of a file are
written in one transaction.`,
		Example: `  bridge fire order.placed --payload '{"id": 1, "total": "9.90"}'
  bridge fire --file events.jsonl
  zcat events.jsonl.gz | bridge fire --file -`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if file != "" {
				if len(args) > 0 || cmd.Flags().Changed("payload") {
					return usagef("--file excludes NAME and --payload: remove them")
				}
				events, err := readEvents(cmd.InOrStdin(), file)
				if err != nil {
					return err
				}
				return a.fire(cmd, events)
			}
			if len(args) == 0 || !cmd.Flags().Changed("payload") {
				return usagef("give NAME and --payload, or --file")
			}
			event.Name, event.Payload = args[0], json.RawMessage(payload)
			envelope.Event = event
			return a.fire(cmd, []any{envelope})
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&payload, "payload", "", "the payload, as `JSON`")
	flags.IntVar(&event.Version, "event-version", 1, "`version` of the payload")
	flags.StringToStringVar(&event.Headers, "header", nil, "a header of the event, as `NAME=VALUE`; can be repeated")
	flags.Lookup("header").DefValue = "" // not []
	flags.StringVar(&envelope.DedupeKey, "dedupe-key", "", "write nothing if another event has this `key`")
	flags.Func("occurred-at", "when it happened, as RFC 3339 `time` (default now)", func(text string) (err error) {
		if envelope.OccurredAt, err = time.Parse(time.RFC3339Nano, text); err != nil {
			return errors.New("write the time like 2026-12-01T09:30:00Z")
		}
		return nil
	})
	flags.StringVar(&envelope.CorrelationID, "correlation-id", "", "`id` that related events share")
	flags.StringVar(&file, "file", "", "`file` with one event per line; - is standard input")
	return cmd
}

// fire writes the events in one transaction and prints how many deliveries they have.
func (a *app) fire(cmd *cobra.Command, events []any) error {
	if err := a.declareSome(nil); err != nil {
		return err
	}
	st, err := a.openStore(cmd, 0)
	if err != nil {
		return err
	}
	deliveries, counts := 0, true
	err = st.Transaction(cmd.Context(), "", func(ctx context.Context, _ any, in store.Store) error {
		for left := events; len(left) > 0; {
			n := chunk(left)
			ids, err := in.FireAll(ctx, left[:n]...)
			if err != nil {
				return err
			}
			if left = left[n:]; !counts {
				continue
			}
			written, err := in.Matching(ctx, store.Filter{Events: ids})
			if counts = !isDenied(err); counts && err != nil { // a role that only fires cannot read deliveries
				return err
			}
			deliveries += written
		}
		return nil
	})
	if errors.Is(err, waybill.ErrDuplicate) {
		return fmt.Errorf("nothing was written: %w", err)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", plural(len(events), "event", "events"), err)
	}
	a.warnNoReceiver(cmd, events)
	fired := plural(len(events), "event", "events")
	if counts {
		fired += ", " + plural(deliveries, "delivery", "deliveries")
	}
	fmt.Fprintln(cmd.OutOrStdout(), "fired", fired)
	return nil
}

func isDenied(err error) bool {
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	return ok && refusal.Code == "42501"
}

// warnNoReceiver warns about events without a receiver, because their names may be
// misspelled.
func (a *app) warnNoReceiver(cmd *cobra.Command, events []any) {
	ignored := map[string]bool{}
	for _, envelope := range events {
		event := eventIn(envelope)
		if !slices.ContainsFunc(a.registry.Receivers(""), func(r *waybill.Receiver) bool { return r.Event == "*" || r.Event == event.Name }) {
			ignored[printable(event.Name)] = true
		}
	}
	if len(ignored) > 0 {
		names := slices.Sorted(maps.Keys(ignored))
		if len(names) > 5 {
			names = append(names[:5], "…")
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "%s: warning: no receiver is declared for %s\n", a.root.Name(), strings.Join(names, ", "))
	}
}

func plural(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// Limits of the events that one statement writes.
const (
	chunkEvents = 500
	chunkBytes  = 4 << 20
)

// chunk returns how many of the events fit into the next statement.
func chunk(events []any) int {
	size := 0
	for i, event := range events {
		size += len(eventIn(event).Payload)
		if i == chunkEvents || i > 0 && size > chunkBytes {
			return i
		}
	}
	return len(events)
}

func eventIn(envelope any) waybill.Event { return envelope.(waybill.Envelope).Event.(waybill.Event) }

// readEvents reads a file with one JSON object per line. It returns envelopes.
func readEvents(stdin io.Reader, path string) (events []any, err error) {
	err = readLines(stdin, path, func(line []byte) error {
		event, err := parseEvent(line)
		events = append(events, event)
		return err
	})
	if err == nil && len(events) == 0 {
		err = fmt.Errorf(`%s has no events: write one per line, as in {"name": "order.placed", "payload": {"id": 1}}`, path)
	}
	return events, err
}

func parseEvent(line []byte) (waybill.Envelope, error) {
	var fields struct {
		Name          string            `json:"name"`
		Payload       json.RawMessage   `json:"payload"`
		Version       int               `json:"version"`
		Headers       map[string]string `json:"headers"`
		DedupeKey     string            `json:"dedupe_key"`
		OccurredAt    time.Time         `json:"occurred_at"`
		CorrelationID string            `json:"correlation_id"`
	}
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(&fields)
	var notJSON *json.SyntaxError
	var wrongType *json.UnmarshalTypeError
	var wrongTime *time.ParseError
	switch {
	case errors.As(err, &notJSON):
		return waybill.Envelope{}, fmt.Errorf("this is not JSON: %w", err)
	case errors.As(err, &wrongTime):
		return waybill.Envelope{}, errors.New("occurred_at is not a time such as 2026-12-31T23:59:59Z")
	case errors.Is(err, io.ErrUnexpectedEOF):
		return waybill.Envelope{}, errors.New("the JSON object is not complete: an event must be on one line")
	case errors.As(err, &wrongType):
		return waybill.Envelope{}, fmt.Errorf(`%s cannot be a JSON %s: write {"name": …, "payload": …}`, cmp.Or(wrongType.Field, "an event"), wrongType.Value)
	case err != nil:
		return waybill.Envelope{}, err
	case !atEnd(decoder):
		return waybill.Envelope{}, errors.New("there is more than one JSON value: write one event per line")
	case fields.Name == "" || fields.Payload == nil:
		return waybill.Envelope{}, errors.New("name and payload are required")
	}
	envelope := waybill.Envelope{
		Event:     waybill.Event{Name: fields.Name, Version: fields.Version, Payload: fields.Payload, Headers: fields.Headers},
		DedupeKey: fields.DedupeKey, OccurredAt: fields.OccurredAt, CorrelationID: fields.CorrelationID,
	}
	// This registry has no receivers, because their Targets functions may need the transaction.
	_, err = waybill.NewRegistry().Plan(context.Background(), envelope)
	return envelope, err
}

func atEnd(decoder *json.Decoder) bool {
	_, err := decoder.Token()
	return errors.Is(err, io.EOF)
}

// readLines calls read with each line of a file that is not empty. The path - is standard input.
// Errors begin with the name of the file and the number of the line.
func readLines(stdin io.Reader, path string, read func(line []byte) error) error {
	in, name := stdin, "standard input"
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return fmt.Errorf("%w: correct the path", err)
		}
		defer file.Close()
		in, name = file, path
	}
	lines := bufio.NewReader(in)
	for number := 1; ; number++ {
		line, end := lines.ReadBytes('\n')
		if end != nil && !errors.Is(end, io.EOF) {
			return fmt.Errorf("read %s: %w", name, end)
		}
		if number == 1 {
			line = bytes.TrimPrefix(line, []byte("\xef\xbb\xbf")) // the byte order mark
		}
		if line = bytes.TrimSpace(line); len(line) > 0 {
			if err := read(line); err != nil {
				return fmt.Errorf("%s:%d: %w", name, number, err)
			}
		}
		if end != nil {
			return nil
		}
	}
}
