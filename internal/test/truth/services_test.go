package truth

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/worker/webhooks"
)

// A program that declares nothing fires these events, so only subscribers get them. Each service also fires events
// for its own receivers.
const (
	placed = "order.placed"
	paid   = "order.paid"
)

// keys are the keys of ordered receivers, and the endpoints of webhooks.
var keys = []string{"acme", "bolt", "core"}

// service is a program with its own declarations.
type service struct {
	name, lane string
	receivers  []*receiver // of the newest release
	schedule   string      // the name of its schedule and of that schedule's event; can be empty
	store      connection  // of the part that fires, which is never down
	running    []*process
	split      bool // relay and worker are separate processes
	deploying  bool
	pollsOften atomic.Bool // see frugal.Listen

	lanePaused, schedulePaused bool
}

type style string

const (
	plain     style = "plain"
	delayed   style = "delayed"
	ordered   style = "ordered"
	rated     style = "rate limit"
	oneAtOnce style = "concurrency limit"
	webhook   style = "webhooks"
)

const (
	delay         = 3 * time.Minute
	ratePerMinute = 4 // more than the usual traffic
	period        = 4 * time.Minute
)

// receiver is a declaration, and the state of its destination.
type receiver struct {
	name    string
	service *service
	style   style
	events  []string
	lost    string // an event that a release has removed from events
	options waybill.Options
	destination
}

// setUp starts one to three services with their traffic.
func (s *scenario) setUp() {
	s.stock = s.open(waybill.NewRegistry(""))
	s.fromSQL = s.oneIn(3)
	if !s.oneIn(3) {
		s.queue = &sharedQueue{lanes: map[string]chan waybill.Message{}}
	}
	oneLane := s.oneIn(6)
	s.say("shared queue: %t, orders from SQL: %t", s.queue != nil, s.fromSQL)

	for _, name := range []string{"mail", "crm", "bank"}[:pick(s, []int{1, 1, 1, 1, 2, 2, 2, 3})] {
		service := &service{name: name, lane: name, split: s.queue != nil && s.oneIn(3)}
		if oneLane {
			service.lane = waybill.DefaultLane
		}
		s.services = append(s.services, service)
		s.addReceiver(service, s.oneIn(4))
		if s.oneIn(3) {
			s.addReceiver(service, s.oneIn(2))
		}
	}
	if s.oneIn(3) {
		s.addSchedule(pick(s, s.services), pick(s, s.services))
	}
	for _, service := range s.services {
		service.store = s.open(s.declare(service))
		s.start(service)
	}
	s.keepFiring(placed, nil)
	s.keepFiring(paid, nil)
}

// addReceiver adds a subscriber of orders, or a receiver of an event that only its own service fires.
func (s *scenario) addReceiver(to *service, own bool) *receiver {
	r := s.newReceiver(to, pick(s, []style{plain, plain, delayed, ordered, ordered, rated, oneAtOnce, webhook, webhook}))
	r.options.Subscribe = !own || r.style == webhook
	r.events = []string{placed}
	if !r.options.Subscribe {
		r.events = []string{r.name + ".asked"}
		s.keepFiring(r.events[0], r)
	} else if r.style != webhook && s.oneIn(3) {
		r.events = append(r.events, paid)
	}
	s.say("%s: %s, for %v in lane %s, subscribes: %t, lease %s, timeout %s, %d attempts", r.name, r.style, r.events,
		to.lane, r.options.Subscribe, r.options.Lease, r.options.Timeout, r.options.MaxAttempts)
	return r
}

func (s *scenario) newReceiver(of *service, style style) *receiver {
	r := &receiver{name: fmt.Sprint(of.name, ".r", len(s.declared)+1), service: of, style: style}
	r.answers, r.paused = map[string]answer{}, map[string]bool{}
	r.options = waybill.Options{Lane: of.lane, Lease: 5 * time.Minute, MaxAttempts: 20}
	if style != webhook {
		r.options.Lease = pick(s, []time.Duration{time.Minute, 5 * time.Minute, 30 * time.Minute})
		r.options.Timeout = pick(s, []time.Duration{time.Minute, 5 * time.Minute, 30 * time.Minute})
		r.options.MaxAttempts = pick(s, []int{3, 20, 20, 20})
	}
	switch style {
	case delayed:
		r.options.Delay = delay
	case ordered:
		key := func(_ *waybill.Registry, event *waybill.Event) (string, error) { return decode(event).Key, nil }
		r.options.Flow = &waybill.Flow{Key: key, Ordered: true}
	case rated:
		r.options.Flow = &waybill.Flow{Limit: waybill.Limit{Rate: ratePerMinute, Per: time.Minute}}
	case oneAtOnce:
		r.options.Flow = &waybill.Flow{Limit: waybill.Limit{Concurrency: 1}}
	}
	of.receivers = append(of.receivers, r)
	s.declared = append(s.declared, r)
	return r
}

// addSchedule gives one service a schedule, and the same or another one the receiver of its events.
func (s *scenario) addSchedule(owner, other *service) {
	owner.schedule = owner.name + ".report"
	r := s.newReceiver(other, plain)
	r.events, r.options.Subscribe = []string{owner.schedule}, owner != other
	s.say("%s: for the schedule %s, each %s", r.name, owner.schedule, period)
	for at := period; at <= faultsEnd+recoveryTime; at += period {
		s.expectTime(r, owner, s.began.Add(at))
	}
}

// declare returns the registry of the service's newest release.
func (s *scenario) declare(service *service) *waybill.Registry {
	reg := waybill.NewRegistry(service.name)
	waybill.Declare[payload](reg, placed)
	for _, r := range service.receivers {
		if r.style == webhook {
			s.declareWebhooks(reg, r)
			continue
		}
		run := func(ctx context.Context, d *waybill.Delivery) error { return s.receive(ctx, r, d).err }
		reg.Add(waybill.Receiver{Key: r.name, Events: r.events, Options: r.options, Run: run})
	}
	if name := service.schedule; name != "" {
		spec := fmt.Sprintf("*/%.0f * * * *", period.Minutes())
		waybill.Every(reg, name, spec, func(at time.Time) waybill.Event { return encode(name, payload{N: at.Unix()}) })
	}
	s.must(reg.Err())
	return reg
}

// declareWebhooks sends each event to the endpoint of its key. The URL selects the answer of the test's server.
func (s *scenario) declareWebhooks(reg *waybill.Registry, r *receiver) {
	secrets := []string{webhooks.NewSecret()}
	endpoints := func(_ context.Context, p payload) ([]string, error) { return []string{p.Key}, nil }
	lookup := func(ctx context.Context, _ string) (webhooks.Endpoint, error) {
		status := s.receive(ctx, r, waybill.DeliveryFrom(ctx)).status
		return webhooks.Endpoint{URL: fmt.Sprint(s.endpoints, "/", status), Secrets: secrets}, nil
	}
	loopback := []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}
	webhooks.On(reg, r.name, endpoints, lookup, webhooks.Options{Options: r.options, AllowNetworks: loopback})
}

// receivers returns the receivers of the newest releases.
func (s *scenario) receivers() (all []*receiver) {
	for _, service := range s.services {
		all = append(all, service.receivers...)
	}
	return all
}

// receiver returns nil for an unknown name.
func (s *scenario) receiver(name string) *receiver {
	if i := slices.IndexFunc(s.declared, func(r *receiver) bool { return r.name == name }); i >= 0 {
		return s.declared[i]
	}
	return nil
}

// keepFiring fires an event again and again. own is its receiver, or nil for orders.
func (s *scenario) keepFiring(event string, own *receiver) {
	gap := pick(s, []time.Duration{2 * time.Minute, 4 * time.Minute, 10 * time.Minute})
	var next func()
	next = func() {
		hasHadReceiver := slices.ContainsFunc(s.declared, func(r *receiver) bool { return r.gets(event) || r.lost == event })
		if own == nil && hasHadReceiver {
			isWanted := slices.ContainsFunc(s.receivers(), func(r *receiver) bool { return r.gets(event) })
			s.dropped = s.dropped || (event == paid && !isWanted)
			s.fire(event, s.stock)
		} else if own != nil && own.service.store.Info().Registry.Receiver(own.name) != nil {
			s.fire(event, own.service.store)
		}
		s.after(s.within(gap/2, gap*3/2), next)
	}
	s.after(s.within(0, gap), next)
}

// fireFor fires the first event of a receiver in the usual way, and returns that receiver's work.
func (s *scenario) fireFor(r *receiver) *work {
	st := r.service.store
	if r.events[0] == placed {
		st = s.stock
	}
	return s.fire(r.events[0], st)[r]
}

// fire enters the work of an event in the ledger, and fires the event.
func (s *scenario) fire(event string, st connection) map[*receiver]*work {
	p := payload{N: s.nextNumber(), Key: pick(s, keys)}
	entered := s.expect(event, p)
	if event == placed && s.fromSQL {
		for _, w := range entered {
			s.change(func() { w.fromSQL = true })
		}
		s.insert(encode(event, p))
		return entered
	}
	_, err := st.FireNow(s.t.Context(), encode(event, p))
	s.must(err)
	return entered
}

func (s *scenario) insert(event waybill.Event) {
	const insert = `INSERT INTO waybill_incoming (name, payload, inserted_at) VALUES (?, ?, ?)` // its default is real time
	_, err := s.pool.ExecContext(s.t.Context(), insert, event.Name, string(event.Payload), time.Now().UnixMicro())
	s.must(err)
}

func (r *receiver) gets(event string) bool { return slices.Contains(r.events, event) }

// payload is that of all events. N identifies the event.
type payload struct {
	N   int64
	Key string
}

func encode(name string, p payload) waybill.Event {
	return waybill.Event{Name: name, Payload: fmt.Appendf(nil, `{"N": %d, "Key": %q}`, p.N, p.Key)}
}

func decode(event *waybill.Event) (p payload) {
	if err := json.Unmarshal(event.Payload, &p); err != nil {
		panic(err)
	}
	return p
}
