package cli

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/cli/internal/fire"
	"github.com/waybill-go/waybill/internal/text/escape"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/internal/text/textfile"
)

// maxEventMiB is the largest value of --max-mib, because no store accepts a value of 1 GiB.
const maxEventMiB = 1024

type fireFlags struct {
	payload, file string
	maxMiB        int
	headers       headerFlag
	batch         fire.Batch
	event         fire.Event // with --file, the defaults of its lines
}

func (a *app) fireCommand() *cobra.Command {
	var f fireFlags
	cmd := &cobra.Command{
		Use:   "fire NAME --payload JSON | fire --file FILE",
		Short: "Fire one event, or many from a file",
		Long: `Fire events. Each event gets one delivery for every receiver that listens for it. Subscribers
get theirs too, even if they aren't declared here.

With --file, each line is one event: {"name": …, "payload": …}. A line can also set
version, headers, dedupe_key, occurred_at and correlation_id, and the flags provide defaults
for whatever it leaves out. --dedupe-key applies to the first event that doesn't have a key of
its own, which keeps you from importing the same file twice.

All lines are validated first, and then written in a single transaction. Piped input is
buffered in a temporary file.

With --then, the events form a batch. When all their deliveries have finished, Waybill fires
that completion event, whose payload says how many succeeded, failed or were cancelled. Add
--batch-receiver so that other receivers of the same events can't delay or change the result.`,
		Example: `  bridge fire order.placed --payload '{"id": 1, "total": "9.90"}'
  bridge fire order.placed --payload @order.json
  bridge fire --file events.jsonl
  zcat events.jsonl.gz | bridge fire --file -
  bridge fire --file photos.jsonl --then album.uploaded --batch-receiver photo.resize`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if f.event.Headers, err = a.mergeHeaders(f.headers); err != nil {
				return err
			}
			switch hasPayload := cmd.Flags().Changed("payload"); {
			case f.maxMiB < 1 || f.maxMiB > maxEventMiB:
				return usagef("--max-mib %d: use 1 to %d", f.maxMiB, maxEventMiB)
			case f.batch.Then == "" && f.batch.Options != (batch.Options{}):
				return usagef("--batch-name, --batch-receiver and --wait-for-failed are for a batch: add --then EVENT")
			case len(args) > 1:
				return usagef("give one NAME, and the payload as a flag: %s %s --payload JSON",
					cmd.CommandPath(), escape.Shell(printable(args[0])))
			case f.file != "" && (len(args) > 0 || hasPayload):
				return usagef("--file excludes NAME and --payload: remove them")
			case f.file != "":
				return a.fireFile(cmd, &f)
			case len(args) == 0 || !hasPayload:
				return usagef("give NAME and --payload, or --file")
			}
			f.event.Name = args[0]
			if f.event.Payload, err = f.readPayload(cmd.InOrStdin()); err != nil {
				return err
			}
			return a.fire(cmd, fire.One(f.event), f.batch)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.payload, "payload", "", "`JSON` payload; use @FILE to read a file, or @- for standard input")
	flags.IntVar(&f.event.Version, "event-version", 1, "`version` of the payload")
	flags.Var(&f.headers, "header", "event header as `NAME=VALUE`; can be repeated")
	flags.StringVar(&f.event.DedupeKey, "dedupe-key", "", "don't fire if an event with this `key` already exists")
	const occurredUsage = "`time` of the event, as in 2026-12-01T09:30:00Z (default now)"
	flags.Func("occurred-at", occurredUsage, func(text string) (err error) {
		f.event.OccurredAt, err = parse.Time(text)
		return err
	})
	flags.StringVar(&f.event.CorrelationID, "correlation-id", "", "`id` that related events share")
	flags.StringVar(&f.file, "file", "", "`file` with one event per line, or - for standard input")
	flags.Func("then", "fire the events as a batch whose completion event has this `name`", once(&f.batch.Then))
	flags.StringVar(&f.batch.Name, "batch-name", "", "`name` to show for the batch in lists and the dashboard")
	var counted []string
	flags.Func("batch-receiver", "count only deliveries to this `receiver` for the batch; can be repeated", func(name string) error {
		if name == "" {
			return errEmpty
		}
		counted = append(counted, name)
		f.batch.Receivers = batch.Only(counted...)
		return nil
	})
	flags.BoolVar(&f.batch.WaitForFailed, "wait-for-failed", false,
		"keep the batch open until failed deliveries are retried or dismissed")
	flags.IntVar(&f.maxMiB, "max-mib", maxLine>>20, "maximum `size` of a line or payload file, in MiB")
	return cmd
}

func (a *app) fireFile(cmd *cobra.Command, f *fireFlags) error {
	in, err := openInput(cmd.InOrStdin(), f.file)
	if err != nil {
		return err
	}
	defer in.close()
	file := fire.File{
		In: in.Reader, Name: in.name, MaxLine: f.maxMiB << 20, Defaults: f.event,
		Logger: a.log,
	}
	events, err := file.Check(cmd.Context())
	if err != nil {
		return err
	}
	defer events.Close()
	return a.fire(cmd, events, f.batch)
}

// fire writes events, and prints how many deliveries they have.
func (a *app) fire(cmd *cobra.Command, events *fire.Events, group fire.Batch) error {
	if err := a.declare(nil); err != nil {
		return err
	}
	undeclared := len(a.registry.Receivers("")) == 0
	if undeclared && a.store == "" {
		return errNoReceivers
	}
	st, err := a.openStore(cmd, 0, mustWrite)
	if err != nil {
		return err
	}
	subscribed, err := fire.Subscribed(cmd.Context(), st)
	if err != nil {
		return err
	}
	if undeclared && len(subscribed) == 0 {
		return errNoReceivers
	}
	written, err := events.Write(cmd.Context(), st, subscribed, group)
	fired := plural(events.Total, "event", "events")
	if errors.Is(err, waybill.ErrDuplicate) {
		return fmt.Errorf("nothing was written: %w", err)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", fired, err)
	}
	if written.Ignored != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s: warning: no receiver is declared for %s\n", a.root.Name(), written.Ignored)
	}
	if !written.Uncounted {
		fired += ", " + plural(written.Deliveries, "delivery", "deliveries")
	}
	if written.Batch != 0 {
		fired += fmt.Sprintf(", as batch %d", written.Batch)
	}
	fmt.Fprintln(cmd.OutOrStdout(), "fired", fired)
	return nil
}

func (f *fireFlags) readPayload(stdin io.Reader) ([]byte, error) {
	path, inFile := strings.CutPrefix(f.payload, "@")
	if !inFile {
		payload := []byte(strings.TrimPrefix(f.payload, "\uFEFF")) // as in "$(cat FILE)"
		return payload, fire.CheckPayload("--payload", payload)
	}
	in, err := openInput(stdin, cmp.Or(path, f.payload))
	if err != nil {
		return nil, err
	}
	defer in.close()
	payload, err := textfile.ReadAll(in, in.name, f.maxMiB<<20)
	if err != nil {
		return nil, fire.WithSizeAdvice(err)
	}
	return bytes.TrimSpace(payload), fire.CheckPayload(in.name, payload)
}

// headerFlag has the headers of each --header.
type headerFlag [][]parse.Pair

func (h *headerFlag) Type() string   { return "stringToString" }
func (h *headerFlag) String() string { return "" }

func (h *headerFlag) Set(text string) error {
	pairs, err := parse.Headers(text)
	*h = append(*h, pairs)
	return err
}

// mergeHeaders warns of commas that separate headers. It shows no values, because they can be secrets.
func (a *app) mergeHeaders(flags headerFlag) (map[string]string, error) {
	if len(flags) == 0 {
		return nil, nil
	}
	headers := map[string]string{}
	for _, pairs := range flags {
		if len(pairs) > 1 {
			a.log.Warn("the commas in --header separate several headers", "headers", len(pairs),
				"for_one_write", "--header "+escape.Shell(pairs[0].Name+": VALUE"),
				"for_several_write", "one --header for each")
		}
		for _, pair := range pairs {
			if earlier, repeated := headers[pair.Name]; repeated && earlier != pair.Value {
				return nil, usagef("--header %s has several values: keep one, or write --header %s",
					escape.Shell(pair.Name), escape.Shell(pair.Name+": FIRST, SECOND"))
			}
			headers[pair.Name] = pair.Value
		}
	}
	return headers, nil
}
