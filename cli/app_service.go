package cli

import (
	"bytes"
	"context"
	"io"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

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
	signal.Notify(brokenPipes, syscall.SIGPIPE)
	stopHangups := a.handleHangups(cmd, isTerminal(stderr) && !signal.Ignored(syscall.SIGHUP))
	a.last = func() {
		queue.flush()
		stopHangups()
		signal.Stop(brokenPipes)
	}
}

// brokenPipes is never read. A process runs one command, so one channel is enough. It is created here, because Go
// crashes if a signal arrives for a channel that was created inside a test with testing/synctest.
var brokenPipes = make(chan os.Signal, 1)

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

// sameStop is how long further signals belong to the first one. For example, timeout(1)
// signals the process and then its whole group.
const sameStop = 200 * time.Millisecond

// withSignals returns a context that ends with the first SIGTERM or SIGINT. The second
// one calls exit with 128 plus its number.
func withSignals(parent context.Context, exit func(status int)) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(parent)
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	done := make(chan struct{})
	go handleSignals(signals, done, cancel, exit)
	return ctx, func() {
		signal.Stop(signals)
		close(done)
		cancel()
	}
}

func handleSignals(signals <-chan os.Signal, done <-chan struct{}, stop func(), exit func(status int)) {
	var stopped time.Time
	for {
		select {
		case <-done:
			return
		case received := <-signals:
			if stopped.IsZero() {
				stopped = time.Now()
				stop()
			} else if number, ok := received.(syscall.Signal); ok && time.Since(stopped) > sameStop {
				exit(128 + int(number))
			}
		}
	}
}

const (
	logWait      = 100 * time.Millisecond // of a writer for its line
	logFlushWait = 2 * time.Second        // of the exit for all lines
	maxLogQueue  = 1 << 20                // bytes
)

// logQueue is standard error of a process whose work must not depend on the reader of its log.
//
// A write to a full pipe blocks, and so would every relay and run that logs. So each line is written
// by its own goroutine, after the previous line. Write normally waits for its line, because the
// last line before a crash is the most important one. While the output is behind, Write does not
// wait, and drops the lines that do not fit into the queue.
type logQueue struct {
	out    io.Writer
	report func(dropped int) // writes directly to out, when the output works again

	mu      sync.Mutex
	last    chan struct{} // closed when the last line is written; nil if none waits
	size    int           // of the waiting lines
	dropped int
}

// Write never fails.
func (q *logQueue) Write(line []byte) (int, error) {
	q.mu.Lock()
	if q.size >= maxLogQueue {
		q.dropped++
		q.mu.Unlock()
		return len(line), nil
	}
	previous, written := q.last, make(chan struct{})
	q.last = written
	q.size += len(line)
	q.mu.Unlock()

	go q.write(bytes.Clone(line), previous, written)
	if previous == nil {
		await(written, logWait)
	}
	return len(line), nil
}

func (q *logQueue) write(line []byte, previous, written chan struct{}) {
	defer close(written)
	if previous != nil {
		<-previous
	}
	_, err := q.out.Write(line)

	q.mu.Lock()
	defer q.mu.Unlock()
	q.size -= len(line)
	if err != nil {
		q.dropped++
	} else if dropped := q.dropped; dropped > 0 && q.last == written {
		q.dropped = 0
		q.mu.Unlock() // the report can block too
		q.report(dropped)
		q.mu.Lock()
	}
	if q.last == written {
		q.last = nil
	}
}

// flush gives the waiting lines time before the process exits.
func (q *logQueue) flush() {
	q.mu.Lock()
	last := q.last
	q.mu.Unlock()
	if last != nil {
		await(last, logFlushWait)
	}
}

func await(done <-chan struct{}, limit time.Duration) {
	select {
	case <-done:
	case <-time.After(limit):
	}
}
