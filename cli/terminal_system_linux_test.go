//go:build system || soak

package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	"github.com/waybill-go/waybill/internal/test/poll"
)

// terminal is a pseudo-terminal. The test types on it and reads what the command writes.
type terminal struct {
	*os.File
	command *os.File // the side of the command
	screen  *output
}

func newTerminal(t *testing.T) *terminal {
	t.Helper()
	test, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	var number, unlock int32
	for request, value := range map[uintptr]*int32{syscall.TIOCGPTN: &number, syscall.TIOCSPTLCK: &unlock} {
		if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, test.Fd(), request, uintptr(unsafe.Pointer(value))); errno != 0 {
			t.Fatal(errno)
		}
	}
	command, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	screen, ended := &output{}, make(chan struct{})
	go func() {
		defer close(ended)
		io.Copy(screen, test) // ends with an error when the command's side is closed
	}()
	t.Cleanup(func() {
		io.WriteString(test, "\n") // ends a read that was interrupted, so that the file can close
		command.Close()
		<-ended
		test.Close()
	})
	return &terminal{test, command, screen}
}

// runOn runs a command on the terminal and types the answer to its question.
func (b *testBundle) runOn(ctx context.Context, tty *terminal, answer func(), args ...string) result {
	b.t.Helper()
	a := b.program(b.registry())
	var out output
	a.root.SetIn(tty.command)
	a.root.SetOut(&out)
	a.root.SetErr(tty.command)
	done := make(chan int, 1)
	go func() { done <- a.execute(ctx, append(args, "--store", b.store, "--receivers", b.receivers)) }()
	if answer != nil {
		poll.Until(b.t, "the question", func() bool { return strings.Contains(tty.screen.String(), "[y/N]") })
		answer()
	}
	return result{status: <-done, out: out.String()}
}

func TestQuestion(t *testing.T) {
	t.Parallel()
	b := setupFailed(t, 101)
	question := "101 deliveries of crm will be sent again, the oldest first. Continue? [y/N] "
	minute := regexp.MustCompile(`\d+-\d+-\d+ \d+:\d+`)
	for _, test := range []struct {
		args   string
		answer string // empty if there is no question
		out    string
		screen string
	}{
		{"retry --receiver crm", "\n", "", question + "\r\nnothing was changed\r\n"},
		{"retry --receiver crm", "n\n", "", question + "n\r\nnothing was changed\r\n"},
		{"cancel --all --receiver mail", "n\n", "", "101 pending deliveries of mail will not be sent. Continue? [y/N] n\r\nnothing was changed\r\n"},
		{"retry --receiver crm --dry-run", "", "would be retried: 101\n", ""},
		{"retry --receiver crm --limit 1", "", "retried: 1\n", ""},
		{"retry --receiver crm --limit 100 --yes", "", "retried: 100\n", ""},
		{"cancel --all --receiver crm", "y\n", "cancelled: 101\n", "101 pending deliveries of crm will not be sent. Continue? [y/N] y\r\n"},
		{"retry --status cancelled --all --yes", "", "retried: 101\n", ""},
		{"cancel --all --yes", "", "cancelled: 202\n", ""},
		{"prune --older-than 1us", "no\n", "", "events of shop: deleted if they finished before NOW UTC (1µs ago)\r\n" +
			"events without a service: deleted if they finished before NOW UTC (1µs ago)\r\n" +
			"an event's own retention also applies, and its deliveries and finished batches go with it\r\n" +
			"the log of actions stays for at least a year\r\n" +
			"101 events will be deleted. Continue? [y/N] no\r\nnothing was changed\r\n"},
	} {
		tty := newTerminal(t)
		var answer func()
		if test.answer != "" {
			answer = func() { io.WriteString(tty, test.answer) }
		}
		got := b.runOn(t.Context(), tty, answer, strings.Fields(test.args)...)
		if got.status != 0 || got.out != test.out {
			t.Errorf("%s: exit status %d, output %q, want %q", test.args, got.status, got.out, test.out)
		}
		poll.Until(t, "the text on the terminal", func() bool {
			screen, _, _ := strings.Cut(tty.screen.String(), "to undo this: ")
			return minute.ReplaceAllString(screen, "NOW") == test.screen
		})
	}
}

func TestAnswerConcernsOnlyWhatWasAsked(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	b.fire(101)
	tty := newTerminal(t)
	got := b.runOn(t.Context(), tty, func() {
		b.fire(5)
		b.succeeds("cancel", "1")
		io.WriteString(tty, "y\n")
	}, "cancel", "--all")
	if want := "cancelled: 100\nskipped, because they changed while the command was running: 1\n"; got.out != want {
		t.Errorf("output %q, want %q", got.out, want)
	}
}

// Ctrl-C ends the question.
func TestQuestionInterrupted(t *testing.T) {
	t.Parallel()
	b := setupFailed(t, 101)
	tty := newTerminal(t)
	ctx, stop := context.WithCancel(t.Context())
	got := b.runOn(ctx, tty, stop, "retry", "--receiver", "crm")
	if got.status != 1 || got.out != "" {
		t.Errorf("exit status %d, output %q", got.status, got.out)
	}
	poll.Until(t, "the error", func() bool { return strings.Contains(tty.screen.String(), "\r\nbridge: interrupted\r\n") })
}

func TestRetryAsksIfAFailureEventHasFired(t *testing.T) {
	t.Parallel()
	b := setupRefunded(t)
	for _, args := range []string{"retry --receiver ship --handled", "retry --wait 1"} {
		tty := newTerminal(t)
		got := b.runOn(t.Context(), tty, func() { io.WriteString(tty, "n\n") }, strings.Fields(args)...)
		if screen := tty.screen.String(); got.out != "" || !strings.Contains(screen, "parcel.failed has already fired") {
			t.Errorf("%s printed %q, and the terminal shows %q", args, got.out, screen)
		}
	}
}
