package cli

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// partnerShop calls a partner and sends mails with the same ten slots.
type partnerShop struct {
	*testBundle
	st       store.Store
	mailWait atomic.Int64 // the longest
}

func newPartnerShop(t *testing.T, partnerLane string, partner func(context.Context) error) *partnerShop {
	s := &partnerShop{testBundle: setup(t, "")}
	s.receivers, s.backend = "", ""
	reg := waybill.NewRegistry("shop")
	reg.Add(waybill.Receiver{
		Key: "partner", Event: "order", Options: waybill.Options{Lane: partnerLane, Timeout: 30 * time.Second},
		Run: func(ctx context.Context, _ *waybill.Delivery) error { return partner(ctx) },
	})
	reg.Add(waybill.Receiver{Key: "mail", Event: "signup", Run: func(_ context.Context, d *waybill.Delivery) error {
		s.mailWait.Store(max(s.mailWait.Load(), int64(time.Since(d.DueAt))))
		time.Sleep(2 * time.Second)
		return nil
	}})
	s.st = sqlitetest.File(t, strings.TrimPrefix(s.store, "sqlite:"), reg)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		options := bridge.Options{Slots: 10, Drain: time.Second, Logger: slog.New(slog.DiscardHandler)}
		if err := bridge.Run(ctx, sqlitetest.FewPolls(s.st, time.Second), local.New(), options); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	return s
}

// trade fires events every 20 seconds, and returns the longest wait of a mail.
func (s *partnerShop) trade(length time.Duration, orders, signups int) time.Duration {
	s.mailWait.Store(0)
	event := func(name string) []any { return []any{waybill.Event{Name: name, Payload: []byte(`{}`)}} }
	for range length / (20 * time.Second) {
		events := slices.Concat(slices.Repeat(event("order"), orders), slices.Repeat(event("signup"), signups))
		if _, err := s.st.FireAll(s.t.Context(), events...); err != nil {
			s.t.Fatal(err)
		}
		time.Sleep(20 * time.Second)
	}
	return time.Duration(s.mailWait.Load())
}

var limitCommand = regexp.MustCompile("bridge limit --concurrency [^`]*")

// offeredLimits returns the limit commands that the status offers, and its problems.
func (s *partnerShop) offeredLimits() (commands []string, problems []ops.Problem) {
	var report ops.Report
	if got := s.run("status", "--json"); json.Unmarshal([]byte(got.out), &report) != nil {
		s.t.Fatalf("the status is %+v", got)
	}
	for _, p := range report.Problems {
		commands = append(commands, limitCommand.FindAllString(p.Text, -1)...)
	}
	return commands, report.Problems
}

func holdsSlots(p ops.Problem) bool { return p.Kind == "slots_held" }

func hangUntilTimeout(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestStatusPrintsTheCommandThatFreesTheSlots(t *testing.T) {
	t.Parallel()
	unavailable := func(ctx context.Context) error { return waybill.Unavailable(hangUntilTimeout(ctx)) }
	for name, c := range map[string]struct {
		lane    string
		partner func(context.Context) error
		orders  int
	}{
		"timeouts":                  {"", hangUntilTimeout, 6},
		"a backlog in another lane": {"partner", hangUntilTimeout, 15},
		"unavailable":               {"", unavailable, 15},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			bubble.Slow(t)
			s := newPartnerShop(t, c.lane, c.partner)
			before := s.trade(200*time.Second, c.orders, 7)
			limits, found := s.offeredLimits()
			if !slices.Equal(limits, []string{"bridge limit --concurrency 3 partner"}) {
				t.Fatalf("mails have waited for %s, and the status has %+v", before, found)
			}
			s.succeeds(strings.Fields(limits[0])[1:]...)
			s.trade(40*time.Second, c.orders, 7)
			after := s.trade(time.Minute, c.orders, 7)
			t.Logf("mails waited up to %s before the command, and %s after it", before, after)
			if limits, found = s.offeredLimits(); after > 2*time.Second || len(limits) > 0 || slices.ContainsFunc(found, holdsSlots) {
				t.Errorf("mails still wait for %s, and the status has %+v", after, found)
			}
		})
	}
}

func TestStatusAdvisesNoLimitWithoutHarm(t *testing.T) {
	t.Parallel()
	refused := errors.New("connection refused")
	endsAfter := func(length time.Duration, err error) func(context.Context) error {
		return func(ctx context.Context) error {
			clock.Sleep(ctx, length)
			return err
		}
	}
	for name, c := range map[string]struct {
		partner         func(context.Context) error
		orders, signups int
		mayOffer        bool // on the condition that others need the slots
	}{
		"nobody waits":   {hangUntilTimeout, 6, 1, true},
		"few slots":      {endsAfter(6*time.Second, refused), 1, 30, false},
		"quick failures": {endsAfter(0, refused), 2, 30, false},
		"slow successes": {endsAfter(25*time.Second, nil), 6, 7, true},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			bubble.Slow(t)
			s := newPartnerShop(t, "partner", c.partner)
			s.trade(160*time.Second, c.orders, c.signups)
			limits, found := s.offeredLimits()
			for _, p := range found {
				if strings.Contains(p.Fix, "limit") || (len(limits) > 0 && !c.mayOffer) {
					t.Errorf("the status has %+v", p)
				}
			}
		})
	}
}
