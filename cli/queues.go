package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/connect/wire"
)

// Queues has a program's own queues by URL scheme, such as "nats". See docs/backends/own.md.
// If a built-in queue has the same scheme, yours wins, so a later release of Waybill can't take it over.
//
// A function gets the URL of --backend or --fallback-backend, and a logger for the adapter. The URL's secrets are
// hidden in that log and in the adapter's errors, except where a value shorter than six characters appears on its own.
// An adapter that is an [io.Closer] is closed after the command.
type Queues map[string]func(ctx context.Context, url string, log *slog.Logger) (backend.TaskBackend, error)

// Main is [Main] with these queues in addition to the built-in ones.
func (q Queues) Main(reg *waybill.Registry, own ...Command) int {
	return newApp(programName(), reg, own...).with(q).main()
}

func (a *app) with(queues Queues) *app {
	a.queues = queues
	a.root.Flag("backend").Usage = strings.Replace(a.root.Flag("backend").Usage, ": ", ": "+queues.examples(), 1)
	return a
}

// examples returns the beginning of a list of URLs.
func (q Queues) examples() (list string) {
	for _, scheme := range slices.Sorted(maps.Keys(q)) {
		list += scheme + "://…, "
	}
	return list
}

func (q Queues) check() error {
	for scheme, open := range q {
		if err := wire.CheckScheme(scheme); err != nil {
			return fmt.Errorf("cli.Queues: %w", err)
		}
		if open == nil {
			return fmt.Errorf("cli.Queues: the function of scheme %s is nil: give one that opens the queue", scheme)
		}
	}
	return nil
}

func schemeOf(url string) string {
	scheme, _, _ := strings.Cut(url, ":")
	return strings.ToLower(scheme)
}

func (q Queues) has(url string) bool { return q[schemeOf(url)] != nil }

// What package wire knows about a built-in queue doesn't apply to a program's queue with the same scheme.
func (q Queues) isLocal(url string) bool   { return !q.has(url) && wire.IsLocal(url) }
func (q Queues) hasTables(url string) bool { return !q.has(url) && wire.HasTables(url) }

// openURL opens a queue of the program or a built-in one.
func (a *app) openURL(cmd *cobra.Command, url string) (queue backend.TaskBackend, closeQueue func(), err error) {
	open := a.queues[schemeOf(url)]
	if open == nil {
		return wire.OpenQueue(cmd.Context(), a.queueOptions(url))
	}
	own, err := wire.NewOwnQueue(url)
	if err != nil {
		return nil, nil, err
	}
	own.TaskBackend, err = open(cmd.Context(), url, slog.New(a.handler(own.HideIn(cmd.ErrOrStderr()))))
	if err == nil && own.TaskBackend == nil {
		err = errors.New("the function in cli.Queues returned no queue: return a queue or an error")
	}
	return own, func() {
		if closer, ok := own.TaskBackend.(io.Closer); ok {
			_ = closer.Close()
		}
	}, own.HideError(err)
}
