package cli

import (
	"context"
	"database/sql"
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/ops"
)

func (b *testBundle) status() (report ops.Report) {
	b.t.Helper()
	if err := json.Unmarshal([]byte(b.succeeds("status", "--json").out), &report); err != nil {
		b.t.Fatal(err)
	}
	return report
}

func (b *testBundle) fire(n int) {
	b.t.Helper()
	lines := strings.Repeat(`{"name":"order.placed","payload":{"id":1}}`+"\n", n)
	b.succeeds("fire", "--file", b.file("events.jsonl", lines))
}

func TestStatusCountsUnfinishedDeliveriesOfAReceiver(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		b.fire(4)
		b.succeeds("cancel", "1")
		var got struct{ Receivers []struct{ Owed int } }
		err := json.Unmarshal([]byte(b.run("status", "--json").out), &got)
		if err != nil || len(got.Receivers) != 1 || got.Receivers[0].Owed != 3 {
			t.Errorf("%+v, %v; want 3 owed", got, err)
		}
	})
}

func TestRelayOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		b.fire(7)
		for _, step := range []struct{ args, want string }{
			{"", "nothing is due in the lane default\n"},
			{"--lane mail --limit 3", "enqueued: 3\n"},
			{"--lane mail --limit 1", "enqueued: 1\n"},
			{"--all-lanes --batch-size 2", "enqueued: 3\n"},
			{"--all-lanes", "nothing is due\n"},
		} {
			if got := b.succeeds(append([]string{"relay", "--once"}, strings.Fields(step.args)...)...); got.out != step.want {
				t.Errorf("relay --once %s = %q, want %q", step.args, got.out, step.want)
			}
		}
		b.fire(600) // more than a window allows at first
		if got := b.succeeds("relay", "--once", "--all-lanes"); got.out != "enqueued: 600\n" {
			t.Errorf("relay --once = %q, want all rows", got.out)
		}
	})
}

func TestPausedLane(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		b.fire(1)
		got := b.succeeds("pause", "mail", "--reason", "provider is down").out
		if !regexp.MustCompile(`^lane mail is paused until it is resumed \(by \S+@\S+ at \S+ UTC\): provider is down\n$`).MatchString(got) {
			t.Errorf("pause = %q", got)
		}
		if got := b.succeeds("relay", "--once", "--all-lanes").out; got != "nothing is due\n" {
			t.Errorf("relay of a paused lane = %q", got)
		}
		for _, want := range []string{"lane mail is resumed\n", "lane mail was not paused\n"} {
			if got := b.succeeds("resume", "mail").out; got != want {
				t.Errorf("resume = %q, want %q", got, want)
			}
		}
		if got := b.succeeds("pause", "--receiver", "a", "--for", "10m", "--reason", "r").out; !strings.Contains(got, "receiver a is paused until ") {
			t.Errorf("pause of a receiver = %q", got)
		}
		for _, command := range []string{"status", "lanes"} {
			if got := b.succeeds(command).out; !strings.Contains(got, "receiver a is paused until ") {
				t.Errorf("%s does not show the pause:\n%s", command, got)
			}
		}
	})
}

func TestOwnCommand(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		b.fire(3)
		b.program = func(reg *waybill.Registry) *app { return newApp("bridge", reg, ownCommand()) }
		if got := b.succeeds("count", "--times", "2", "x").out; got != "" {
			t.Errorf("count prints %q to the standard output of the command", got)
		}
		b.fails(1, []string{"want x"}, "count", "y")
	})
}

// A program can declare its receivers in Go, without a file.
func TestReceiversInGo(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, oneReceiver)
		b.receivers, b.backend = "", "local:"
		type placed struct{ ID int }
		b.registry = func() *waybill.Registry {
			reg := waybill.NewRegistry("shop")
			waybill.Declare[placed](reg, "order.placed")
			waybill.OnTx(reg, "reserve", func(ctx context.Context, tx *sql.Tx, event placed) error {
				_, err := tx.ExecContext(ctx, "INSERT INTO reservation VALUES (?)", event.ID)
				return err
			})
			return reg
		}
		db, err := sql.Open("sqlite", strings.TrimPrefix(b.store, "sqlite:"))
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		if _, err := db.Exec("CREATE TABLE reservation (id integer)"); err != nil {
			t.Fatal(err)
		}
		b.fire(5)
		if got := b.succeeds("relay", "--once").out; got != "succeeded: 5\n" {
			t.Errorf("relay --once = %q", got)
		}
		var rows int
		if err := db.QueryRow("SELECT count(*) FROM reservation").Scan(&rows); err != nil || rows != 5 {
			t.Errorf("the receiver wrote %d rows, %v; want 5", rows, err)
		}
	})
}

// Two signals at the same time are one stop, because timeout(1) signals the process and its
// whole group.
func TestSignalSentTwice(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		signals, done := make(chan os.Signal, 2), make(chan struct{})
		defer close(done)
		var stops, status atomic.Int64
		go handleSignals(signals, done, func() { stops.Add(1) }, func(exit int) { status.Store(int64(exit)) })
		signals <- syscall.SIGTERM
		signals <- syscall.SIGTERM
		time.Sleep(time.Second)
		if stops.Load() != 1 || status.Load() != 0 {
			t.Errorf("%d stops and exit status %d, want one stop and no exit", stops.Load(), status.Load())
		}
		signals <- syscall.SIGTERM
		synctest.Wait()
		if status.Load() != 143 {
			t.Errorf("exit status %d after another signal, want 143", status.Load())
		}
	})
}

func TestOnceRunsTheBacklogOfAnOrderedKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "receivers: [{key: a, event: x, exec: ['true'], flow: {by: id, ordered: true}}]")
		for range 3 {
			b.succeeds("fire", "x", "--payload", `{"id": 1}`)
		}
		if got := b.succeeds("relay", "--once", "--backend", "local:").out; got != "succeeded: 3\n" {
			t.Errorf("got %q, want 3 successes", got)
		}
	})
}
