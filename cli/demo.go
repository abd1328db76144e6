package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/cli/demo"
	"github.com/waybill-go/waybill/cli/internal/fire"
	"github.com/waybill-go/waybill/cli/internal/legacy"
	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/web"
)

const nextSteps = `Next, with your own database and queue:
  export WAYBILL_STORE=postgres://… WAYBILL_BACKEND=redis://… WAYBILL_RECEIVERS=receivers.yaml
  bridge migrate
  bridge fire order.placed --payload '{"id": 1}'
  bridge run
`

func (a *app) demoCommand() *cobra.Command {
	var config demo.Config
	var file string
	cmd := withJSON(&cobra.Command{
		Use:   "demo",
		Short: "Deliver example events through a queue, without any server",
		Long: `Deliver example events through a queue, without any server.

The demo fires 100 events in an SQLite file. It delivers them through Asynq, on a Redis
inside this process, to two workers. Some receivers fail. Then the Redis is killed with
messages in it, and comes back empty. The summary at the end shows what happened. The exit
status is 0 only if every delivery has the expected outcome.

With --store and --backend the demo uses your servers, and kills nothing. It creates its own
schema and queue there, and removes them at the end.`,
		Example: `  bridge demo
  bridge demo --backend local --json
  bridge demo --store postgres://app:secret@localhost:5432/app --backend river:`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			config.Store, config.Backend = parse.Unquote(config.Store), parse.Unquote(config.Backend)
			config.Backend = legacy.DemoBackend(a.log, config)
			if err := checkDemo(config); err != nil {
				return err
			}
			if file != "" {
				var err error
				if config.Events, err = readEvents(cmd.InOrStdin(), file); err != nil {
					return err
				}
			}
			a.unused(cmd, "the demo has its own settings",
				"receivers", "namespace", "fallback-backend", "poll-only", "notify-interval")
			return a.demo(cmd, config)
		},
	})
	// These flags hide the global ones, so that the demo ignores WAYBILL_STORE and WAYBILL_BACKEND.
	cmd.Flags().StringVar(&config.Store, "store", "", "postgres:// `URL` to use instead of an SQLite file")
	cmd.Flags().StringVar(&config.Backend, "backend", demo.Asynq, "asynq, local or the `URL` of a queue")
	cmd.Flags().StringVar(&file, "file", "", "`file` with the events to fire, one per line; - is standard input")
	return cmd
}

func checkDemo(config demo.Config) error {
	switch {
	case config.Store != "" && !wire.IsPostgres(config.Store):
		return usagef("--store must be a postgres:// URL: omit it to use an SQLite file")
	case config.Backend != demo.Asynq && config.Backend != demo.Local && !strings.Contains(config.Backend, ":"):
		return usagef("--backend %s: use asynq, local or a URL", config.Backend)
	}
	return nil
}

func (a *app) demo(cmd *cobra.Command, config demo.Config) error {
	if cmd.Flags().Changed("log-level") {
		config.Logger = a.log
	}
	var shown time.Duration
	config.Progress = func(settled, all int, elapsed time.Duration, happened string) {
		if happened == "" && elapsed-shown >= time.Second {
			happened = fmt.Sprintf("%d of %d deliveries are done", settled, all)
		}
		if happened != "" {
			fmt.Fprintf(cmd.ErrOrStderr(), "%4.1f s  %s\n", elapsed.Seconds(), happened)
			shown = elapsed
		}
	}
	watched := isTerminal(cmd.OutOrStdout()) && !wantsJSON(cmd)
	if watched {
		config.Opened = func(st store.Store, queue backend.TaskBackend) error {
			return a.serveWeb(cmd, "127.0.0.1:0", web.Config{
				Store: st, Queue: queue, Who: web.Anyone, Logger: slog.New(slog.DiscardHandler),
			})
		}
	}
	var printed error
	config.Done = func(summary demo.Summary) {
		printed = printAs(cmd, legacy.DemoJSON(summary), func(out io.Writer) {
			summary.Print(out)
			fmt.Fprint(out, strings.ReplaceAll(nextSteps, "bridge", a.root.Name()))
		})
		if watched {
			fmt.Fprintln(cmd.ErrOrStderr(), "\nThe dashboard stays until you press Ctrl-C.")
			<-cmd.Context().Done()
		}
	}
	summary, err := demo.Run(cmd.Context(), config)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("demo: %w: run it with --log-level warn to see why", err)
	}
	if err = errors.Join(err, printed); err != nil {
		return fmt.Errorf("demo: %w", err)
	}
	if wrong := summary.Check(); wrong != nil {
		return fmt.Errorf("demo: unexpected outcomes: %w", wrong)
	}
	return nil
}

// The demo keeps its events in memory.
const (
	maxDemoEvents = 200_000
	maxDemoBytes  = 64 << 20
)

// readEvents returns the envelopes of a file with one JSON object per line.
func readEvents(stdin io.Reader, path string) (events []any, err error) {
	size := 0
	err = readLines(stdin, path, func(line []byte) error {
		size += len(line)
		if size > maxDemoBytes || len(events) == maxDemoEvents {
			return fmt.Errorf("the demo takes at most %s events and %d MiB: use the lines before this one",
				words.Grouped(maxDemoEvents), maxDemoBytes>>20)
		}
		event, err := fire.ParseLine(line)
		if err != nil {
			return err
		}
		events = append(events, event.Envelope())
		return event.Check()
	})
	if err == nil && len(events) == 0 {
		err = fire.NoEvents(path)
	}
	return events, err
}
