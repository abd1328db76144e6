package waybill_test

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
)

func TestReceiversAreChecked(t *testing.T) {
	t.Parallel()
	runTx := func(context.Context, any, *waybill.Delivery) error { return nil }
	for _, c := range []struct {
		name   string
		change func(r *waybill.Receiver)
		want   []string
	}{
		{"correct", func(*waybill.Receiver) {}, nil},
		{"every event", func(r *waybill.Receiver) { r.Event = "*" }, nil},
		{"in a transaction", func(r *waybill.Receiver) { r.Run, r.RunTx, r.TxType = nil, runTx, "pgx.Tx" }, nil},
		{"timeout longer than the lease", func(r *waybill.Receiver) { r.Timeout = time.Hour }, nil},
		{"lane with separators", func(r *waybill.Receiver) { r.Lane = "e-mail_2" }, nil},
		{"no key", func(r *waybill.Receiver) { r.Key = "" }, []string{"the receiver key is empty"}},
		{"long key", func(r *waybill.Receiver) { r.Key = strings.Repeat("k", 256) }, []string{"has 256 bytes"}},
		{"key with a control character", func(r *waybill.Receiver) { r.Key = "a\x7fb" }, []string{"has control characters"}},
		{"key with white space", func(r *waybill.Receiver) { r.Key = "a " }, []string{"begins or ends with white space"}},
		{"no event", func(r *waybill.Receiver) { r.Event = "" }, []string{`receiver "mail"`, "the event name is empty"}},
		{"no function", func(r *waybill.Receiver) { r.Run = nil }, []string{"set exactly one of Run and RunTx"}},
		{"two functions", func(r *waybill.Receiver) { r.RunTx = runTx }, []string{"set exactly one of Run and RunTx"}},
		{"no transaction type", func(r *waybill.Receiver) { r.Run, r.RunTx = nil, runTx }, []string{"set TxType together with RunTx"}},
		{"upper-case lane", func(r *waybill.Receiver) { r.Lane = "Mail" }, []string{`lane "Mail": use`}},
		{"lane that ends with a separator", func(r *waybill.Receiver) { r.Lane = "mail-" }, []string{`lane "mail-"`}},
		{"lane with a line break", func(r *waybill.Receiver) { r.Lane = "mail\n" }, []string{`lane "mail\n"`}},
		{"short lease", func(r *waybill.Receiver) { r.Lease = 999 }, []string{"lease 999ns is too short"}},
		{"negative delay", func(r *waybill.Receiver) { r.Delay = -1 }, []string{"delay -1ns is negative"}},
		{"negative timeout", func(r *waybill.Receiver) { r.Timeout = -1 }, []string{"timeout -1ns is negative"}},
		{"negative attempts", func(r *waybill.Receiver) { r.MaxAttempts = -1 }, []string{"max attempts -1 is not between 1 and 1000000"}},
		{"negative expiry time", func(r *waybill.Receiver) { r.ExpiresAfter = -1 }, []string{"expiry time -1ns is negative"}},
		{"negative give-up time", func(r *waybill.Receiver) { r.GiveUpAfter = -1 }, []string{"give-up time -1ns is negative"}},
		{"negative backoff", func(r *waybill.Receiver) { r.Backoff.Base = -1 }, []string{"must be positive"}},
		{"backoff maximum below its base", func(r *waybill.Receiver) {
			r.Backoff = waybill.Backoff{Base: time.Minute, Max: time.Second}
		}, []string{"backoff maximum 1s is below the base 1m0s"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			receiver := waybill.Receiver{Key: "mail", Event: "order.placed", Run: ignoreAny}
			c.change(&receiver)
			reg := waybill.NewRegistry("shop")
			reg.Add(receiver)
			if wantError(t, reg.Err(), c.want...); (reg.Receiver(receiver.Key) == nil) != (c.want != nil) {
				t.Errorf("the registry has receiver %+v", reg.Receiver(receiver.Key))
			}
		})
	}
}

func TestOptionsHaveDefaults(t *testing.T) {
	t.Parallel()
	all := waybill.Options{
		Lane: "mail", Delay: time.Second, Lease: time.Minute, Timeout: time.Hour, MaxAttempts: 1,
		Backoff: waybill.Backoff{Base: 1, Max: 2}, GiveUpAfter: time.Hour,
	}
	defaults := waybill.Options{
		Lane: "default", Lease: 80 * time.Second, Timeout: 5 * time.Minute, MaxAttempts: 20,
		Backoff: waybill.Backoff{Base: 2 * time.Second, Max: 6 * time.Hour}, GiveUpAfter: 24 * time.Hour,
	}
	with := func(change func(o *waybill.Options)) waybill.Options {
		options := defaults
		change(&options)
		return options
	}
	for _, c := range []struct{ given, want waybill.Options }{
		{waybill.Options{}, defaults},
		{all, all},
		{waybill.Options{Lease: time.Minute}, with(func(o *waybill.Options) { o.Lease, o.Timeout = time.Minute, time.Minute })},
		{waybill.Options{Backoff: waybill.Backoff{Base: 7 * time.Hour}}, with(func(o *waybill.Options) { o.Backoff = waybill.Backoff{Base: 7 * time.Hour, Max: 7 * time.Hour} })},
		{waybill.Options{Backoff: waybill.Backoff{Max: time.Second}}, with(func(o *waybill.Options) { o.Backoff = waybill.Backoff{Base: time.Second, Max: time.Second} })},
	} {
		reg := setup(t)
		waybill.On(reg, "mail", ignore, c.given)
		if diff := cmp.Diff(c.want, reg.Receiver("mail").Options); diff != "" {
			t.Errorf("options %+v (-want +got):\n%s", c.given, diff)
		}
	}
}

// TestTypedReceiversRun checks what On, OnEach and OnTx register.
func TestTypedReceiversRun(t *testing.T) {
	t.Parallel()
	reg := setup(t)
	failure := errors.New("out of stock")
	check := func(event orderPlaced, extra string) error {
		if event.ID != 7 || extra != "extra" {
			t.Errorf("the receiver got %+v and %q", event, extra)
		}
		return failure
	}
	waybill.On(reg, "on", func(_ context.Context, event orderPlaced) error { return check(event, "extra") }, waybill.Options{Lane: "mail"})
	waybill.OnEach(reg, "each", func(context.Context, orderPlaced) ([]waybill.Target, error) { return nil, nil },
		func(_ context.Context, event orderPlaced, target string) error { return check(event, target) })
	waybill.OnTx(reg, "tx", func(_ context.Context, tx string, event orderPlaced) error { return check(event, tx) })
	if err := reg.Err(); err != nil {
		t.Fatal(err)
	}
	run := func(r *waybill.Receiver, text string) error {
		d := &waybill.Delivery{Target: "extra", Event: &waybill.Event{Name: "order.placed", Version: 1, Payload: payload(text)}}
		if r.RunTx != nil {
			return r.RunTx(t.Context(), "extra", d)
		}
		return r.Run(t.Context(), d)
	}
	for _, r := range reg.Receivers("") {
		if r.Event != "order.placed" || (r.TxType == "string") != (r.Key == "tx") || (r.Targets != nil) != (r.Key == "each") || (r.Lane == "mail") != (r.Key == "on") {
			t.Errorf("receiver %+v", r)
		}
		if err := run(r, `{"id":7}`); err != failure {
			t.Errorf("%s returned %v, want the receiver's own error", r.Key, err)
		}
		if err := run(r, `[]`); !waybill.IsPermanent(err) {
			t.Errorf("%s returned %v for a wrong payload, want a permanent error", r.Key, err)
		}
	}
}

// TestReceiverAccepts: an event that another release fired must not fail here.
func TestReceiverAccepts(t *testing.T) {
	t.Parallel()
	reg := waybill.NewRegistry("shop")
	waybill.Declare[orderPlaced](reg, "order.placed", waybill.EventOptions{Version: 3, Upgrade: unchanged})
	waybill.On(reg, "typed", ignore)
	reg.Add(waybill.Receiver{Key: "all", Event: "*", Run: ignoreAny})
	reg.Add(waybill.Receiver{Key: "untyped", Event: "order.placed", Run: ignoreAny})
	for _, c := range []struct {
		receiver, event string
		version         int
		want            []string
	}{
		{"typed", "order.placed", 1, nil},
		{"typed", "order.placed", 3, nil},
		{"typed", "order.placed", 4, []string{"event order.placed has version 4, and this program declares version 3"}},
		{"typed", "order.made", 1, []string{"receiver typed is not declared for event order.made"}},
		{"all", "order.made", 9, nil},
		{"untyped", "order.placed", 9, nil},
	} {
		wantError(t, reg.Receiver(c.receiver).Accepts(&waybill.Event{Name: c.event, Version: c.version}), c.want...)
	}
}

func TestBackoffDoublesUpToItsMaximum(t *testing.T) {
	t.Parallel()
	standard := waybill.Backoff{Base: 2 * time.Second, Max: time.Hour}
	for _, c := range []struct {
		backoff waybill.Backoff
		attempt int
		want    time.Duration
	}{
		{standard, 1, 2 * time.Second}, {standard, 2, 4 * time.Second}, {standard, 11, 2048 * time.Second}, {standard, 12, time.Hour},
		{standard, 64, time.Hour}, {standard, math.MaxInt, time.Hour},
		{waybill.Backoff{Base: time.Second, Max: 7 * time.Second}, 4, 7 * time.Second},
		{waybill.Backoff{Base: time.Minute, Max: time.Minute}, 9, time.Minute},
		{waybill.Backoff{Base: time.Second, Max: math.MaxInt64}, 10_000, math.MaxInt64},
	} {
		if got := c.backoff.Step(c.attempt); got != c.want {
			t.Errorf("step of %+v after attempt %d is %s, want %s", c.backoff, c.attempt, got, c.want)
		}
		if c.want == math.MaxInt64 { // Registry.Err refuses it
			continue
		}
		if got := c.backoff.Wait(c.attempt, 0.5); got != c.want*11/10 {
			t.Errorf("wait of %+v after attempt %d is %s, want a tenth more than %s", c.backoff, c.attempt, got, c.want)
		}
	}
}

func TestSubscribeRefusesEventsThatGetNoPlaceholders(t *testing.T) {
	t.Parallel()
	type starred struct{}
	reg := waybill.NewRegistry("shop")
	subscribe := waybill.Options{Subscribe: true}
	waybill.Declare[starred](reg, "a*b")
	waybill.On(reg, "typed", func(context.Context, starred) error { return nil }, subscribe)
	reg.Add(waybill.Receiver{Key: "tasks", Event: "waybill.rabbitmq", Options: subscribe,
		Run: func(context.Context, *waybill.Delivery) error { return nil }})
	for _, want := range []string{`event "a*b" as a pattern`, "reserved for outboxes"} {
		if err := reg.Err(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error = %v, want %q in it", err, want)
		}
	}
}

func TestOnEachRefusesADeliveryFromBeforeItsTargets(t *testing.T) {
	t.Parallel()
	type pushed struct{ User int }
	reg, runs := waybill.NewRegistry("shop"), 0
	waybill.Declare[pushed](reg, "pushed")
	waybill.OnEach(reg, "push", func(context.Context, pushed) ([]waybill.Target, error) { return nil, nil },
		func(context.Context, pushed, string) error { runs++; return nil })
	d := &waybill.Delivery{Event: &waybill.Event{Name: "pushed", Version: 1, Payload: []byte(`{"User":1}`)}}
	err := reg.Receiver("push").Run(t.Context(), d)
	if runs != 0 || err == nil || waybill.IsPermanent(err) || !strings.Contains(err.Error(), "--new-targets") {
		t.Errorf("without a target, it ran %d times and returned %v", runs, err)
	}
	d.Target = "phone"
	if err := reg.Receiver("push").Run(t.Context(), d); runs != 1 || err != nil {
		t.Errorf("with a target, it ran %d times and returned %v", runs, err)
	}
}
