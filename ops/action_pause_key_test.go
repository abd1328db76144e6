package ops_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/advice"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// keyedProgram has an ordered receiver crm, and a receiver mail without keys. Its tool has no declarations.
type keyedProgram struct {
	*testing.T
	store, tool store.Store
	producer    store.Store // another program with the same declarations

	mu      sync.Mutex
	seen    []string
	failing bool // the key a
}

type customerEvent struct{ Name string }

func withKeyedProgram(t *testing.T, test func(*keyedProgram)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := &keyedProgram{T: t}
		reg := waybill.NewRegistry("shop")
		waybill.Declare[customerEvent](reg, "changed")
		key := waybill.KeyOf(func(e customerEvent) string { return e.Name[:1] })
		waybill.On(reg, "crm", func(_ context.Context, e customerEvent) error {
			p.mu.Lock()
			defer p.mu.Unlock()
			if p.failing && e.Name[0] == 'a' {
				return errors.New("refused")
			}
			p.seen = append(p.seen, e.Name)
			return nil
		}, waybill.Options{Flow: &waybill.Flow{Key: key, Ordered: true}})
		waybill.On(reg, "mail", func(context.Context, customerEvent) error { return nil })
		path := filepath.Join(t.TempDir(), "test.db")
		p.store, p.tool = sqlitetest.File(t, path, reg), sqlitetest.File(t, path, waybill.NewRegistry("shop"))
		p.producer = sqlitetest.File(t, path, reg)
		logger, _ := logtest.New()
		var running sync.WaitGroup
		options := bridge.Options{Logger: logger, Poll: 5 * time.Second}
		running.Go(func() { _ = bridge.Run(t.Context(), p.store, local.New(), options) }) // it logs its error
		t.Cleanup(running.Wait)
		time.Sleep(time.Second)
		test(p)
	})
}

func (p *keyedProgram) must(_ any, err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func (p *keyedProgram) fire(names ...string) {
	p.Helper()
	for _, name := range names {
		p.must(p.store.FireAll(p.Context(), customerEvent{name}))
	}
}

func (p *keyedProgram) sawAfter(wait time.Duration, want string) {
	p.Helper()
	time.Sleep(wait)
	p.mu.Lock()
	defer p.mu.Unlock()
	if got := strings.Join(p.seen, " "); got != want {
		p.Fatalf("the receiver saw %q, want %q", got, want)
	}
}

func (p *keyedProgram) setFailing(failing bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failing = failing
}

var forAMove = ops.Action{By: "ann", Reason: "a move"}

func TestPausedKeyIsNoProblem(t *testing.T) {
	withKeyedProgram(t, func(p *keyedProgram) {
		p.setFailing(true) // the usual reason for a pause
		p.fire("a1", "a2")
		time.Sleep(time.Minute)
		p.must(ops.PauseKey(p.Context(), p.tool, "crm", "a", 0, forAMove))
		time.Sleep(5 * time.Second)
		p.setFailing(false)
		p.fire("a3")
		noProblem := func() *ops.Waits {
			t.Helper()
			report, err := ops.Status(p.Context(), p.tool, nil)
			p.must(nil, err)
			if !report.OK {
				t.Fatalf("the problems are %+v", report.Problems)
			}
			return report.Receivers[0].Waits
		}
		p.sawAfter(11*time.Minute, "")
		if waits := noProblem(); waits.Paused != 3 || waits.Limited != 0 || waits.PausedKeys[0].Reason != "a move" {
			t.Errorf("the waits are %+v", waits)
		}
		p.fire("b1", "b2")
		noProblem() // also while another key has work
		first, err := p.tool.Deliveries(p.Context(), store.Filter{Receiver: "crm", Target: "a"})
		p.must(nil, err)
		shown, err := ops.Delivery(p.Context(), p.tool, first[0].ID, false)
		p.must(nil, err)
		if !strings.Contains(shown.Text, "(by ann at 00:01:01 UTC): a move") || advice.Plain(shown.Fix) != "bridge --namespace waybill resume --receiver crm --target a" {
			t.Errorf("the delivery says %q and %q", shown.Text, shown.Fix)
		}
		if _, err := ops.Attempt(p.Context(), p.tool, shown.ID, "", time.Hour, forAMove); !strings.Contains(fmt.Sprint(err), "is not sent") {
			t.Errorf("an attempt ends with %v", err)
		}
		p.sawAfter(time.Second, "b1 b2")
		p.must(ops.ResumeKey(p.Context(), p.tool, "crm", "a", forAMove))
		p.sawAfter(6*time.Second, "b1 b2 a1 a2 a3")
	})
}

// slowCounter lets relays and workers go on between the reads of one status.
type slowCounter struct{ store.Store }

func (s slowCounter) Matching(ctx context.Context, request store.CountRequest) (int, error) {
	time.Sleep(10 * time.Second)
	return s.Store.Matching(ctx, request)
}

func TestDeliveriesThatRunDuringAStatusAreNotLate(t *testing.T) {
	withKeyedProgram(t, func(p *keyedProgram) {
		p.must(ops.PauseKey(p.Context(), p.tool, "crm", "a", 0, forAMove))
		p.fire("a1", "a2")
		p.sawAfter(11*time.Minute, "")
		time.Sleep(time.Millisecond) // the relay does not look for the events of other programs at this time
		p.must(p.producer.FireAll(p.Context(), customerEvent{"b1"}, customerEvent{"b2"}))
		report, err := ops.Status(p.Context(), slowCounter{p.tool}, nil)
		p.must(nil, err)
		if !report.OK {
			t.Errorf("the problems are %+v", report.Problems)
		}
		p.sawAfter(time.Second, "b1 b2")
	})
}

func TestPauseOfAKeyNeedsAReceiverWithKeys(t *testing.T) {
	withKeyedProgram(t, func(p *keyedProgram) {
		if _, err := ops.PauseKey(p.Context(), p.tool, "mail", "a", 0, forAMove); !strings.Contains(fmt.Sprint(err), "have no keys") {
			t.Errorf("a receiver without keys gives %v", err)
		}
	})
}
