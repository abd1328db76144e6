//go:build system || soak

package cli

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store"
)

// These tests change what a real process takes from outside: its log, its signals and its children.

// setupScript returns a bundle whose receiver is a shell script in the bundle's folder. Each failed
// attempt is the last one.
func setupScript(t *testing.T, script string) *testBundle {
	t.Helper()
	b := setup(t, oneReceiver)
	b.receivers = b.file("script.yaml", fmt.Sprintf(
		"receivers: [{key: script, event: '*', max_attempts: 1, exec: {command: [sh, -c, %q], dir: %q, permanent_exit: [3]}}]",
		"cat >/dev/null; "+script, b.folder))
	return b
}

// child is a command in its own process.
type child struct {
	*exec.Cmd
	t     *testing.T
	ended chan struct{}
}

// startProgram starts a command. redirect sets its outputs.
func (b *testBundle) startProgram(redirect func(*exec.Cmd), args ...string) *child {
	b.t.Helper()
	p := &child{exec.Command(os.Args[0], args...), b.t, make(chan struct{})}
	p.Env = append(os.Environ(), asProgram+"=1", "WAYBILL_STORE="+b.store, "WAYBILL_BACKEND=local:", "WAYBILL_RECEIVERS="+b.receivers)
	redirect(p.Cmd)
	if err := p.Start(); err != nil {
		b.t.Fatal(err)
	}
	go func() {
		defer close(p.ended)
		p.Wait()
	}()
	b.t.Cleanup(func() {
		p.Process.Kill()
		<-p.ended
	})
	return p
}

func (p *child) endsWith(want string) {
	p.t.Helper()
	select {
	case <-p.ended:
	case <-time.After(time.Minute):
		p.t.Fatal("the process has not ended after a minute")
	}
	if got := p.ProcessState.String(); got != want {
		p.t.Fatalf("the process ended with %q, want %q", got, want)
	}
}

// lines waits until the script has written n lines into a file.
func (b *testBundle) lines(name string, n int) (lines []string) {
	b.t.Helper()
	poll.Until(b.t, fmt.Sprintf("%d lines in %s", n, name), func() bool {
		text, _ := os.ReadFile(filepath.Join(b.folder, name))
		lines = strings.Split(strings.TrimSpace(string(text)), "\n")
		return bytes.Count(text, []byte("\n")) >= n
	})
	return lines
}

func (b *testBundle) pids(name string, n int) (pids []int) {
	b.t.Helper()
	for _, line := range b.lines(name, n) {
		pid, err := strconv.Atoi(line)
		if err != nil {
			b.t.Fatal(err)
		}
		pids = append(pids, pid)
	}
	return pids
}

func (b *testBundle) wantDeliveries(status waybill.Status, want int) {
	b.t.Helper()
	if n, err := b.openSQLite(waybill.NewRegistry("shop")).Matching(b.t.Context(), store.CountRequest{Filter: store.Filter{Status: status}}); err != nil || n != want {
		b.t.Errorf("%d deliveries are %s, %v; want %d", n, status, err, want)
	}
}

func pipe(t *testing.T) (reader, writer *os.File) {
	t.Helper()
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { reader.Close(); writer.Close() })
	return reader, writer
}

func TestWorkDoesNotDependOnTheLog(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(*testing.T) *os.File{
		"reader has ended": func(t *testing.T) *os.File {
			reader, writer := pipe(t)
			reader.Close()
			return writer
		},
		"reader blocks": func(t *testing.T) *os.File {
			_, writer := pipe(t)
			writer.SetWriteDeadline(time.Now().Add(500 * time.Millisecond))
			writer.Write(make([]byte, 4<<20)) // fills the pipe
			return writer
		},
		"disk is full": func(t *testing.T) *os.File {
			full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { full.Close() })
			return full
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setupScript(t, `sh -c 'kill -PIPE $$'; echo $? >>started; until [ -e go ]; do sleep 0.02; done`)
			b.fire(2)
			p := b.startProgram(func(cmd *exec.Cmd) { cmd.Stderr = open(t) }, "run", "--log-level", "debug", "--ui", "127.0.0.1:0")
			if got := b.lines("started", 2)[0]; got != "141" {
				t.Errorf("after SIGPIPE a command ends with %s, want 141", got)
			}
			p.Process.Signal(syscall.SIGTERM)
			b.file("go", "")
			p.endsWith("exit status 0")
			b.wantDeliveries(waybill.Succeeded, 2)
		})
	}
}

// As in: bridge list | head
func TestListEndsQuietlyWithItsReader(t *testing.T) {
	t.Parallel()
	b := setupScript(t, "true")
	b.fire(1)
	reader, writer := pipe(t)
	reader.Close()
	var log output
	b.startProgram(func(cmd *exec.Cmd) { cmd.Stdout, cmd.Stderr = writer, &log }, "list").endsWith("signal: broken pipe")
	if log.String() != "" {
		t.Errorf("the log is %s", &log)
	}
}

func TestHangup(t *testing.T) {
	t.Parallel()
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, syscall.SIGHUP) // otherwise the child ignores it if the tests run under nohup
	defer signal.Stop(caught)
	for _, onTerminal := range []bool{true, false} {
		b := setupScript(t, `echo 1 >>started; until [ -e go ]; do sleep 0.02; done`)
		b.fire(1)
		log, want := &output{}, "SIGHUP is ignored"
		p := b.startProgram(func(cmd *exec.Cmd) {
			cmd.Stderr = log
			if onTerminal {
				tty := newTerminal(t)
				cmd.Stderr, log, want = tty.command, tty.screen, "stopping"
			}
		}, "run")
		b.lines("started", 1)
		p.Process.Signal(syscall.SIGHUP)
		poll.Until(t, want, func() bool { return strings.Contains(log.String(), want) })
		b.file("go", "")
		if !onTerminal {
			b.fire(1)
			b.lines("started", 2)
			p.Process.Signal(syscall.SIGTERM)
		}
		p.endsWith("exit status 0")
		b.wantDeliveries(waybill.Succeeded, len(b.lines("started", 1)))
	}
}

func TestCommandsEndWithAKilledWorker(t *testing.T) {
	t.Parallel()
	// A command is tied to its worker only just after its start. Then the worker closes its end of the standard input.
	const awaitTie = `trap '' PIPE; exec 3>/dev/stdin </dev/null; while echo 2>/dev/null >&3; do sleep 0.02; done; `
	b := setupScript(t, awaitTie+`trap '' TERM HUP IO; sleep 150 & echo $! >>pids; echo $$ >>pids; wait`)
	b.fire(2)
	p := b.startProgram(func(*exec.Cmd) {}, "run")
	pids := b.pids("pids", 4)
	p.Process.Kill()
	for _, pid := range pids {
		poll.Until(t, "the end of a command and its child", func() bool {
			stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
			return err != nil || bytes.Contains(stat, []byte(") Z "))
		})
	}
}

// systemd sends its signal to all processes of a service, unless the unit has KillMode=mixed.
func TestStopIsNotTheFaultOfACommand(t *testing.T) {
	t.Parallel()
	const waits = `echo $$ >>pids; sleep 150 & wait`
	for name, c := range map[string]struct {
		script, command string
		stop            string // when the process gets its signal
		want            waybill.Status
	}{
		"dies":            {waits, "run", "after", waybill.Pending},
		"exits with 143":  {`trap 'exit 143' TERM; ` + waits, "relay", "after", waybill.Pending},
		"permanent exit":  {`trap 'exit 3' TERM; ` + waits, "run", "before", waybill.Pending},
		"without a stop":  {waits, "run", "never", waybill.Failed},
		"fails by itself": {`trap 'exit 3' TERM; ` + waits, "run", "never", waybill.Failed},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setupScript(t, `[ -e pids ] && exec echo $WAYBILL_ATTEMPT >again; `+c.script)
			b.fire(1)
			var log output
			p := b.startProgram(func(cmd *exec.Cmd) { cmd.Stderr = &log }, c.command)
			group := -b.pids("pids", 1)[0]
			if c.stop == "before" {
				p.Process.Signal(syscall.SIGTERM)
				poll.Until(t, "the stop", func() bool { return strings.Contains(log.String(), "stopping") })
			}
			syscall.Kill(group, syscall.SIGTERM)
			if c.stop == "never" {
				poll.Until(t, "the failure", func() bool { return strings.Contains(log.String(), "failed for good") })
			}
			if c.stop != "before" {
				p.Process.Signal(syscall.SIGTERM)
			}
			p.endsWith("exit status 0")
			if b.wantDeliveries(c.want, 1); c.want == waybill.Pending && !t.Failed() {
				b.start("run", "--backend", "local:")
				if attempt := b.lines("again", 1)[0]; attempt != "1" {
					t.Errorf("the next run is attempt %s, want 1", attempt)
				}
			}
		})
	}
}
