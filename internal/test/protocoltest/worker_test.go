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

// receive removes some messages from the queue, in any order.
func (m *machine) receive() []waybill.Message {
	received := some(m, "messages", m.queue)
	for _, message := range received {
		i := slices.IndexFunc(m.queue, message.Equal)
		m.queue = slices.Delete(m.queue, i, i+1)
	}
	return received
}

func (m *machine) workerTakes() {
	w := pick(m, "worker", m.workers)
	w.inbox = append(w.inbox, m.receive()...)
	m.take(w)
}

// take takes the worker's messages. It must get exactly the rows with a matching claim that
// are not paused.
func (m *machine) take(w *worker) {
	m.Helper()
	paused := m.pauses()
	messages := distinct(w.inbox)
	var changes []change
	for _, message := range messages {
		if d := m.deliveries[message.DeliveryID]; d.held(message) && !paused(d) {
			changes = append(changes, m.takenBy(d, w))
		}
	}
	var answers []waybill.Taken
	answered, did := m.call(func(ctx context.Context, st store.Store) (err error) {
		answers, err = waybill.Take(ctx, st, waybill.TakeRequest{Worker: w.id, Messages: messages})
		return err
	})
	m.observe(did, changes...)
	if !answered {
		w.inbox = messages // the worker tries again
		return
	}
	w.inbox = nil
	taken := 0
	for _, answer := range answers {
		if answer.Delivery == nil {
			continue
		}
		taken++
		m.begin(w, answer)
	}
	if taken != len(changes) {
		m.Fatalf("took %d of %+v, want %d", taken, messages, len(changes))
	}
	m.releaseRefused(answers)
}

// begin starts the run of a taken delivery.
func (m *machine) begin(w *worker, answer waybill.Taken) {
	m.Helper()
	d, got := m.deliveries[answer.Message.DeliveryID], answer.Delivery
	r := d.run(got.Claim())
	if r == nil || !d.held(got.Claim()) || got.Attempt != d.Attempts+1 ||
		got.Event.ID != d.Event || got.Target != d.Target || !got.DueAt.Equal(d.Due) {
		m.Fatalf("took %+v, want %v", got, d)
	}
	r.active, r.worker = true, w
}

// releaseRefused releases the rows that a worker cannot run. The worker may be killed before.
func (m *machine) releaseRefused(answers []waybill.Taken) {
	m.Helper()
	var refused []waybill.Message
	for _, answer := range answers {
		d := m.deliveries[answer.Message.DeliveryID]
		switch {
		case answer.Refusal == waybill.RefusedHere:
			refused = append(refused, answer.Message)
		case answer.Delivery != nil || answer.Refusal == waybill.RefusedUnexplained:
		case d == nil || answer.Message.ClaimedBy == "":
			if answer.Refusal != waybill.RefusedMissing {
				m.Fatalf("%+v was refused as %s", answer.Message, answer.Refusal)
			}
		case d.Status.Settled() != (answer.Refusal == waybill.RefusedSettled):
			m.Fatalf("%+v was refused as %s, and the row is %v", answer.Message, answer.Refusal, d)
		}
	}
	if len(refused) > 0 && (m.healthy || rapid.IntRange(0, 4).Draw(m.T, "the worker is killed before the release at 4") < 4) {
		m.release(refused)
	}
}

// workersTakeAtOnce passes the same messages to two workers. Only one of them may get each row.
func (m *machine) workersTakeAtOnce() {
	pair, messages, paused := some(m, "workers", m.workers), distinct(m.receive()), m.pauses()
	first, second := pair[0], pair[len(pair)-1]
	var answers [2][]waybill.Taken
	var errs [2]error
	take := func(i int, w *worker) func() {
		return func() {
			answers[i], errs[i] = waybill.Take(m.ctx, m.db.store, waybill.TakeRequest{Worker: w.id, Messages: messages})
		}
	}
	m.db.atOnce("Take", take(0, first), take(1, second))
	must(m, errors.Join(errs[:]...))
	var changes []change
	for i, message := range messages {
		d := m.deliveries[message.DeliveryID]
		want, got := 0, 0
		for j, w := range []*worker{first, second} {
			if answers[j][i].Delivery != nil {
				got++
				changes = append(changes, m.takenBy(d, w))
			}
		}
		if d.held(message) && !paused(d) {
			want = 1
		}
		if got != want {
			m.Fatalf("%d workers took %v with %+v, want %d", got, d, message, want)
		}
	}
	m.observe(yes, changes...)
	m.saw(len(changes) > 0, "two workers tried to take a row at once")
	for i, w := range []*worker{first, second} {
		for _, answer := range answers[i] {
			if answer.Delivery != nil {
				m.begin(w, answer)
			}
		}
	}
}

func (m *machine) workerExtends() {
	r := pick(m, "run", m.runs())
	lease := pick(m, "lease", []time.Duration{time.Minute, 5 * time.Minute})
	var changes []change
	if r.held(r.claim) {
		changes = append(changes, extended(r.delivery, lease))
	}
	var held bool
	answered, did := m.call(func(ctx context.Context, st store.Store) (err error) {
		held, err = st.Extend(ctx, r.claim, lease)
		return err
	})
	if answered && held != (len(changes) > 0) {
		m.Fatalf("extended %v under %+v: %t", r.delivery, r.claim, held)
	}
	if did == maybe { // the lease is not visible, so another call sets it
		held, err := m.db.store.Extend(m.ctx, r.claim, lease)
		must(m, err)
		did = map[bool]done{true: yes, false: no}[held]
	}
	m.observe(did, changes...)
}

// endable returns runs that can end now. Only one transaction can be open.
func (m *machine) endable() []*run {
	return filter(m.runs(), func(r *run) bool { return r.Receiver != stock || !m.inTx })
}

var (
	succeeds = store.Ack{Status: waybill.Succeeded}
	outcomes = []store.Ack{
		succeeds, succeeds, succeeds,
		{Status: waybill.Pending, Wait: 10 * time.Second, Error: "connection refused"},
		{Status: waybill.Pending, Error: "retry now"},
		{Status: waybill.Pending, Wait: 30 * time.Second, Deferred: true, Error: "deferred for 30s"},
		{Status: waybill.Pending, Wait: 30 * time.Second, Deferred: true, Counts: true, Error: "deferred for too long"},
		{Status: waybill.Failed, Error: "out of attempts"},
	}
)

func (m *machine) runEnds() { m.end(pick(m, "run", m.endable()), pick(m, "outcome", outcomes)) }

// end ends a run. The worker has to record the outcome, unless the receiver's transaction
// has recorded it.
func (m *machine) end(r *run, ack store.Ack) {
	m.Helper()
	ack.Message = r.claim
	if r.Receiver == stock && ack.Status == waybill.Succeeded {
		if m.runInTransaction(r, ack) {
			return
		}
		ack.Status, ack.Error = waybill.Pending, "the transaction failed"
	}
	if r.active {
		r.active = false
		r.worker.acks = append(r.worker.acks, ack)
	}
}

// runInTransaction runs the transactional receiver. It reports whether its worker knows
// that the success was recorded.
func (m *machine) runInTransaction(r *run, ack store.Ack) (recorded bool) {
	m.Helper()
	lost := errors.New("the claim is lost")
	err := m.db.store.Transaction(m.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
		payload, _ := json.Marshal(r.ID)
		if _, err := in.FireAll(ctx, waybill.Event{Name: "effect", Payload: payload}); err != nil {
			return err
		}
		m.othersWork()
		if !r.active {
			return errKilled
		}
		results, err := in.Ack(ctx, []store.Ack{ack})
		if err == nil && results[0] != store.Recorded {
			err = lost
		}
		return err
	})
	held := r.held(ack.Message)
	switch {
	case errors.Is(err, errKilled):
		m.observe(no)
		return false
	case errors.Is(err, lost) && !held:
		m.observe(no)
		r.active = false // there is nothing to record
		return true
	case err != nil || !held:
		m.Fatalf("the transaction of %v under %+v returned %v", r.delivery, ack.Message, err)
	}
	r.effects++
	m.observe(yes, acknowledged(r.delivery, ack))
	if !m.healthy && rapid.IntRange(0, 9).Draw(m.T, "the answer to the commit is lost at 9") == 9 {
		return false
	}
	r.active = false
	return true
}

// othersWork runs some steps of other processes while a transaction is open.
func (m *machine) othersWork() {
	if !m.db.concurrent || m.healthy {
		return
	}
	m.inTx = true
	defer func() { m.inTx = false }()
	if rapid.Bool().Draw(m.T, "the clock is set back") {
		m.clockIsSetBack()
	}
	for range rapid.IntRange(0, 4).Draw(m.T, "steps of others") {
		m.next()
	}
}

func (m *machine) workerAcks() {
	w := pick(m, "worker", filter(m.workers, (*worker).acking))
	acks := firsts(some(m, "acks", w.acks), func(ack store.Ack) int64 { return ack.DeliveryID }) // one statement
	m.ack(w, acks)
}

// expect returns the expected answers to acks, and their changes.
func (m *machine) expect(acks []store.Ack) (want []store.AckResult, changes []change) {
	for _, ack := range acks {
		d := m.deliveries[ack.DeliveryID]
		result := store.Lost
		if d.held(ack.Message) {
			result = store.Recorded
			if !slices.ContainsFunc(changes, func(c change) bool { return c.delivery == d }) {
				changes = append(changes, acknowledged(d, ack))
			}
		} else if slices.ContainsFunc(d.recorded, ack.Message.Equal) {
			result = store.Recorded // by an earlier try
		}
		want = append(want, result)
	}
	return want, changes
}

// ack records outcomes. Those without a matching claim must be refused.
func (m *machine) ack(w *worker, acks []store.Ack) {
	m.Helper()
	want, changes := m.expect(acks)
	var got []store.AckResult
	answered, did := m.call(func(ctx context.Context, st store.Store) (err error) {
		got, err = st.Ack(ctx, acks)
		return err
	})
	if answered && !slices.Equal(got, want) {
		m.Fatalf("the answers to %+v are %v, want %v", acks, got, want)
	}
	m.observe(did, changes...)
	if answered && (m.healthy || rapid.IntRange(0, 4).Draw(m.T, "recorded again at 4") < 4) {
		w.forget(acks)
	}
}

func (w *worker) forget(acks []store.Ack) {
	w.acks = slices.DeleteFunc(w.acks, func(ack store.Ack) bool {
		return slices.ContainsFunc(acks, func(known store.Ack) bool { return known.Message.Equal(ack.Message) })
	})
}

// acksOverlap repeats acks while the first call still runs.
func (m *machine) acksOverlap() {
	w := pick(m, "worker", filter(m.workers, (*worker).acking))
	tries := [2][]store.Ack{some(m, "first", w.acks), some(m, "second", w.acks)}
	var got, want [2][]store.AckResult
	var errs [2]error
	ack := func(i int) func() {
		return func() { got[i], errs[i] = m.db.store.Ack(m.ctx, tries[i]) }
	}
	m.db.atOnce("Ack", ack(0), ack(1))
	must(m, errors.Join(errs[:]...))
	for i, try := range tries {
		want[i], _ = m.expect(try)
		for j, result := range got[i] {
			if result != want[i][j] && !(result == store.Busy && want[i][j] == store.Recorded) {
				m.Fatalf("the answers to overlapping acks are %v, want %v", got[i], want[i])
			}
		}
	}
	_, changes := m.expect(slices.Concat(tries[:]...))
	m.observe(yes, changes...)
	m.saw(len(changes) > 0, "two acks of a run overlapped")
}

// workerReleases stops a run and releases its row, like a worker that stops.
func (m *machine) workerReleases() {
	r := pick(m, "run", m.runs())
	r.active = false
	m.release([]waybill.Message{r.claim})
}

func (m *machine) workerIsKilled() {
	w := pick(m, "run", m.runs()).worker
	for _, r := range m.runs() {
		r.active = r.active && r.worker != w
	}
	w.inbox, w.acks = nil, nil
}

// runIsOvertaken stops a worker for longer than its lease, and another worker takes the row.
// Random steps alone do this too rarely.
func (m *machine) runIsOvertaken() {
	late := pick(m, "run", m.runs())
	m.moveClock(max(0, late.delivery.expires.to.Sub(m.now)) + time.Second)
	m.passOn(pick(m, "relay", m.relays), pick(m, "worker", m.workers))
}
