package protocoltest

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// fire fires an event in a transaction of the application.
func (m *machine) fire() {
	event := parcel{Targets: rapid.IntRange(0, 2).Draw(m.T, "targets")}
	ctx := m.ctx
	if rapid.IntRange(0, 2).Draw(m.T, "the recent receiver is declared at 2") == 2 {
		ctx = declareRecent(ctx)
	}
	plan, err := m.db.store.Info().Registry.Plan(ctx, event)
	must(m, err)
	var ids []int64
	did := m.inTransaction(func(txCtx context.Context, in store.Store) (err error) {
		ids, err = in.FireAll(ctx, event)
		return err
	})
	rows, at := m.look()
	if did == yes {
		m.fired = append(m.fired, ids[0])
		for _, planned := range plan.Deliveries {
			m.created(rows, at, ids[0], planned.Receiver, planned.Target)
		}
	}
	m.conclude(rows, at, did)
}

// created adds a new delivery to the model.
func (m *machine) created(rows map[int64]row, at span, event int64, receiver, target string) {
	m.Helper()
	for _, got := range rows {
		if got.Event == event && got.Receiver == receiver && got.Target == target {
			due := at.adopt(got.Due)
			m.deliveries[got.ID] = &delivery{available: due, row: row{
				ID: got.ID, Event: event, Receiver: receiver, Target: target, Status: waybill.Pending, Due: due, Available: due,
			}}
			return
		}
	}
	m.Fatalf("event %d has no delivery for receiver %s, target %q", event, receiver, target)
}

func (m *machine) timePasses() {
	m.moveClock(pick(m, "by", []time.Duration{time.Second, 25 * time.Second, 70 * time.Second, 100 * time.Second, 11 * time.Minute}))
}

// clockIsSetBack simulates a failover to a server with a slower clock. Leases become longer.
func (m *machine) clockIsSetBack() {
	m.saw(len(m.runs()) > 0, "the clock was set back during a run")
	m.saw(m.inTx, "the clock was set back during a transaction")
	m.moveClock(-pick(m, "by", []time.Duration{2 * time.Second, 45 * time.Second, 11 * time.Minute, 2 * time.Hour}))
}

func (m *machine) moveClock(by time.Duration) {
	m.offset += by
	m.now = m.now.Add(by)
	m.db.setClock(m.offset)
	m.checkRuns()
}

var errKilled = errors.New("the process was killed")

// relayClaims claims rows. With a queue in the store's database, the same transaction also
// sends their messages.
func (m *machine) relayClaims(sends bool) {
	r := pick(m, "relay", m.relays)
	request := store.ClaimRequest{
		Relay: r.id, Receivers: some(m, "receivers", receivers), Limit: rapid.IntRange(1, 4).Draw(m.T, "limit"),
		Lease: pick(m, "lease", []time.Duration{time.Minute, 2 * time.Minute}), Expired: rapid.Bool().Draw(m.T, "expired"),
	}
	killed := sends && rapid.IntRange(0, 4).Draw(m.T, "the relay is killed at 4") == 4
	var last int64
	for _, event := range m.events("message", 0) {
		last = event.ID
	}
	var answer []store.Claimed
	answered, did := m.call(func(ctx context.Context, st store.Store) (err error) {
		if !sends {
			answer, err = st.Claim(ctx, request)
			return err
		}
		err = st.Transaction(ctx, "", func(ctx context.Context, _ any, in store.Store) (err error) {
			if answer, err = in.Claim(ctx, request); err != nil {
				return err
			}
			for _, row := range answer {
				payload, _ := json.Marshal(row.Message)
				if _, err := in.FireAll(ctx, waybill.Event{Name: "message", Payload: payload}); err != nil {
					return err
				}
			}
			if killed {
				return errKilled
			}
			return nil
		})
		if errors.Is(err, errKilled) {
			answer, err = nil, ctx.Err()
		}
		return err
	})
	claimed := m.checkClaim(request, did, killed)
	if sends {
		m.checkSent(claimed, last)
		return
	}
	if !answered {
		return // the rows stay claimed until their leases expire
	}
	if len(answer) != len(claimed) {
		m.Fatalf("the claim returned %+v, want %v", answer, claimed)
	}
	for i, d := range claimed {
		if got := answer[i]; !got.Message.Equal(d.claim()) || got.Receiver != d.Receiver || got.LostRuns != d.starts-d.Attempts {
			m.Fatalf("the claim returned %+v, want %v with %d lost runs", got, d, d.starts-d.Attempts)
		}
		r.rows = append(r.rows, d.claim())
	}
}

// checkClaim returns the claimed rows. They must be the oldest possible ones, and as many as
// possible.
func (m *machine) checkClaim(request store.ClaimRequest, did done, killed bool) (claimed []*delivery) {
	m.Helper()
	rows, at := m.look()
	var changes []change
	for id, d := range m.deliveries {
		if !rows[id].ClaimedAt.Equal(d.ClaimedAt) {
			claimed = append(claimed, d)
			changes = append(changes, claimedBy(d, request.Relay, request.Lease))
		}
	}
	slices.SortFunc(claimed, inOrder)
	can := func(d *delivery, now, expires time.Time) bool {
		due := d.Status == waybill.Pending && !d.Available.After(now)
		if request.Expired {
			due = d.claimed() && !expires.After(now)
		}
		return due && slices.Contains(request.Receivers, d.Receiver)
	}
	for _, d := range claimed {
		if !can(d, at.to, d.expires.from) || len(claimed) > request.Limit || did == no || killed {
			m.Fatalf("%+v claimed %v", request, claimed)
		}
	}
	for _, d := range m.deliveries {
		missed := can(d, at.from, d.expires.to) && !slices.Contains(claimed, d) &&
			(len(claimed) < request.Limit || inOrder(d, claimed[len(claimed)-1]) < 0)
		if missed && did == yes && !killed {
			m.Fatalf("%+v claimed %v and not %v", request, claimed, d)
		}
	}
	m.conclude(rows, at, yes, changes...)
	return claimed
}

// checkSent moves the messages of a transaction to the queue. They must match the claimed
// rows.
func (m *machine) checkSent(claimed []*delivery, after int64) {
	m.Helper()
	events := m.events("message", after)
	if len(events) != len(claimed) {
		m.Fatalf("claimed %v and sent %d messages", claimed, len(events))
	}
	for _, event := range events {
		var message waybill.Message
		must(m, json.Unmarshal(event.Payload, &message))
		if !m.deliveries[message.DeliveryID].held(message) {
			m.Fatalf("sent %+v, but its claim was rolled back", message)
		}
		m.send(message)
	}
}

func (m *machine) send(message waybill.Message) {
	m.sent = append(m.sent, message)
	m.queue = append(m.queue, message)
}

// relaySends sends some rows. The network loses and repeats messages.
func (m *machine) relaySends() {
	r := pick(m, "relay", filter(m.relays, (*relay).busy))
	for _, message := range r.rows {
		switch pick(m, "the message is", []string{"sent", "sent", "sent", "sent twice", "lost", "refused", "sent and refused"}) {
		case "sent twice":
			m.send(message)
			m.send(message)
		case "sent and refused": // the queue's answer was wrong
			r.freed = append(r.freed, message)
			m.send(message)
		case "refused":
			r.freed = append(r.freed, message)
		case "sent":
			m.send(message)
		}
	}
	r.rows = nil
}

func (m *machine) relayReleases() {
	r := pick(m, "relay", filter(m.relays, (*relay).busy))
	m.release(append(r.rows, r.freed...))
	r.rows, r.freed = nil, nil
}

func (m *machine) relayIsKilled() {
	r := pick(m, "relay", filter(m.relays, (*relay).busy))
	r.rows, r.freed = nil, nil
}

// release releases rows. Rows without a matching claim must not change.
func (m *machine) release(messages []waybill.Message) {
	m.Helper()
	messages = distinct(messages)
	delay := pick(m, "delay", []time.Duration{0, 5 * time.Second})
	var changes []change
	for _, message := range messages {
		if d := m.deliveries[message.DeliveryID]; d.held(message) {
			changes = append(changes, released(d, delay))
		}
	}
	var n int
	answered, did := m.call(func(ctx context.Context, st store.Store) (err error) {
		n, err = st.Release(ctx, store.ReleaseRequest{Claims: messages, Delay: delay})
		return err
	})
	if answered && n != len(changes) {
		m.Fatalf("released %d rows, want %d", n, len(changes))
	}
	m.observe(did, changes...)
}

// messageIsForged sends a message that no relay has sent.
func (m *machine) messageIsForged() {
	message := pick(m, "like", m.sent)
	switch rapid.IntRange(0, 4).Draw(m.T, "forgery") {
	case 0:
		message.ClaimedAt = message.ClaimedAt.Add(time.Microsecond)
	case 1:
		message.ClaimedAt = message.ClaimedAt.Add(-time.Microsecond)
	case 2:
		message.ClaimedBy += "0"
	case 3:
		message.ClaimedBy = ""
	case 4:
		message.DeliveryID = pick(m, "instead", m.sent).DeliveryID
	}
	if !m.deliveries[message.DeliveryID].held(message) {
		m.queue = append(m.queue, message)
	}
}
