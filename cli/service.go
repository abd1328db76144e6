package cli

import (
	"context"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
)

// service is the annotation of a command that runs until it is stopped. Other commands behave like
// the tools of a shell: they wait for their reader, and end with it or with their terminal.
const service = "waybill-service"

// becomeService makes a command independent of the reader of its log. It replaces a.log.
func (a *app) becomeService(cmd *cobra.Command, handler handlerFor) {
	stderr := cmd.ErrOrStderr()
	direct := a.log
	queue := &logQueue{out: stderr, report: func(dropped int) {
		direct.Error("log lines were dropped, because the output blocked or failed", "lines", dropped)
	}}
	a.log = slog.New(handler(queue))
	cmd.SetErr(queue)
	if log.Writer() == (httpLog{stderr}) { // receivers and libraries can use package log
		log.SetOutput(httpLog{queue})
	}

	// With Notify, a write to a broken pipe only fails. Ignore would also change the commands of receivers.
	brokenPipes := make(chan os.Signal, 1)
	signal.Notify(brokenPipes, syscall.SIGPIPE)
	stopHangups := a.handleHangups(cmd, isTerminal(stderr) && !signal.Ignored(syscall.SIGHUP))
	a.last = func() {
		queue.flush()
		stopHangups()
		signal.Stop(brokenPipes)
	}
}

// handleHangups makes SIGHUP a graceful stop on a terminal, where it means that the terminal was closed.
// Elsewhere it asks for a reload, and systemd does not restart a process that it has ended.
func (a *app) handleHangups(cmd *cobra.Command, onTerminal bool) (stop func()) {
	if onTerminal {
		var ctx context.Context
		ctx, stop = signal.NotifyContext(cmd.Context(), syscall.SIGHUP)
		cmd.SetContext(ctx)
		return stop
	}
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for range hangups {
			a.log.Warn("SIGHUP is ignored: restart the process to read the receivers again")
		}
	}()
	return func() {
		signal.Stop(hangups)
		close(hangups)
	}
}
