package protocoltest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// machine is a store with its model, and the processes that use it. Only one process does a
// step at a time, except for the steps with "at once" or "overlap".
type machine struct {
	*rapid.T
	ctx context.Context
	db  *database

	now        time.Time // the database's clock at the last call of look
	offset     time.Duration
	deliveries map[int64]*delivery
	fired      []int64 // events

	producers []*producer // with open transactions
	relays    []*relay
	workers   []*worker
	queue     []waybill.Message // may arrive in any order, or never
	sent      []waybill.Message // all messages so far

	inTx    bool // a transactional receiver is running
	healthy bool // there are no more faults
	seen    map[string]int
}

// relay and worker have the state of a process in memory.
type relay struct {
	id    string
	rows  []waybill.Message
	freed []waybill.Message // the queue refused them
}

type worker struct {
	id    string
	inbox []waybill.Message
	acks  []store.Ack // may not be recorded yet
}

const maxOwed = 4 // few deliveries, so that processes often use the same one

// scenario does random steps with faults, and then settles everything.
func scenario(t *rapid.T, ctx context.Context, db *database) *machine {
	m := &machine{T: t, ctx: ctx, db: db, deliveries: map[int64]*delivery{}, seen: map[string]int{}}
	for i := range rapid.IntRange(1, 3).Draw(t, "relays") {
		m.relays = append(m.relays, &relay{id: fmt.Sprint("relay:", i)})
	}
	// The goroutines of a worker share its id, so their runs differ only in claimed_at.
	shared := rapid.Bool().Draw(t, "workers share an id")
	for i := range rapid.IntRange(1, 3).Draw(t, "workers") {
		w := &worker{id: fmt.Sprint("worker:", i)}
		if shared {
			w.id = "worker"
		}
		m.workers = append(m.workers, w)
	}
	_, at := m.look()
	m.now = at.to
	t.Repeat(m.randomStep())
	for len(m.producers) > 0 {
		m.producerEnds()
	}
	m.settle()
	if len(m.withStatus(waybill.Status.Settled)) > 0 && rapid.Bool().Draw(t, "retried in the end") {
		m.operatorRetries()
		m.oldMessages()
		m.settle()
	}
	return m
}

// step is an action that is possible if can returns true.
type step struct {
	weight int // relative frequency
	can    func() bool
	do     func()
}

func (m *machine) steps() map[string]step {
	always := func() bool { return true }
	room := func() bool { return len(m.withStatus(owed)) < maxOwed }
	any := func() bool { return len(m.deliveries) > 0 }
	anyOwed := func() bool { return len(m.withStatus(owed)) > 0 }
	anyQueued := func() bool { return len(m.withStatus(func(s waybill.Status) bool { return s == waybill.Queued })) > 0 }
	settled := func() bool { return len(m.withStatus(waybill.Status.Settled)) > 0 && room() }
	running := func() bool { return len(m.runs()) > 0 }
	sent := func() bool { return len(m.sent) > 0 }
	queued := func() bool { return len(m.queue) > 0 }
	relaying := func() bool { return slices.ContainsFunc(m.relays, (*relay).busy) }
	acking := func() bool { return slices.ContainsFunc(m.workers, (*worker).acking) }
	return map[string]step{
		"event is fired":    {2, room, m.fire},
		"producers fire":    {3, func() bool { return m.db.produce != nil && len(m.producers) < maxProducers }, m.producersFire},
		"producer ends":     {3, func() bool { return len(m.producers) > 0 }, m.producerEnds},
		"time passes":       {2, always, m.timePasses},
		"clock is set back": {1, always, m.clockIsSetBack},
		"relay claims":      {6, anyOwed, func() { m.relayClaims(false) }},
		"relay claims and sends in a transaction": {3, anyOwed, func() { m.relayClaims(true) }},
		"relay sends":                    {4, relaying, m.relaySends},
		"relay sends again":              {2, anyQueued, m.relayResends},
		"relay releases":                 {1, relaying, m.relayReleases},
		"relay is killed":                {1, relaying, m.relayIsKilled},
		"old message returns":            {1, sent, func() { m.queue = append(m.queue, pick(m, "message", m.sent)) }},
		"message is forged":              {1, sent, m.messageIsForged},
		"queue is lost":                  {1, queued, func() { m.queue = nil }},
		"worker takes":                   {5, queued, m.workerTakes},
		"worker extends":                 {2, running, m.workerExtends},
		"run ends":                       {4, func() bool { return len(m.endable()) > 0 }, m.runEnds},
		"worker acks":                    {4, acking, m.workerAcks},
		"worker releases":                {1, running, m.workerReleases},
		"worker is killed":               {1, running, m.workerIsKilled},
		"run is overtaken":               {2, running, m.runIsOvertaken},
		"two workers take at once":       {3, func() bool { return queued() && len(m.workers) > 1 }, m.workersTakeAtOnce},
		"acks overlap":                   {2, acking, m.acksOverlap},
		"operator cancels":               {1, any, m.operatorCancels},
		"operator retries":               {2, settled, m.operatorRetries},
		"operator replays":               {1, func() bool { return len(m.fired) > 0 && room() }, m.operatorReplays},
		"operator replays during an ack": {8, func() bool { return acking() && len(m.missing()) > 0 }, m.replayDuringAcks},
		"lane is paused":                 {1, always, m.laneIsPaused},
		"lane is resumed":                {1, always, m.laneIsResumed},
	}
}

func owed(s waybill.Status) bool { return !s.Settled() }
func (r *relay) busy() bool      { return len(r.rows)+len(r.freed) > 0 }
func (w *worker) acking() bool   { return len(w.acks) > 0 }

// randomStep is the step that rapid repeats.
func (m *machine) randomStep() map[string]func(*rapid.T) {
	return map[string]func(*rapid.T){"step": func(*rapid.T) { m.next() }}
}

func (m *machine) next() {
	steps := m.steps()
	var able []string
	for _, name := range slices.Sorted(maps.Keys(steps)) {
		if steps[name].can() {
			able = append(able, slices.Repeat([]string{name}, steps[name].weight)...)
		}
	}
	steps[pick(m, "step", able)].do()
}

// withStatus returns deliveries in the order of their ids.
func (m *machine) withStatus(is func(waybill.Status) bool) (found []*delivery) {
	for _, id := range sortedKeys(m.deliveries) {
		if is(m.deliveries[id].Status) {
			found = append(found, m.deliveries[id])
		}
	}
	return found
}

// runs returns the active runs.
func (m *machine) runs() (active []*run) {
	for _, id := range sortedKeys(m.deliveries) {
		for _, r := range m.deliveries[id].runs {
			if r.active {
				active = append(active, r)
			}
		}
	}
	return active
}

// done reports whether a call changed the store.
type done int

const (
	yes done = iota
	no
	maybe
)

// call calls the store with a random fault. answered reports whether the caller got the answer.
func (m *machine) call(f func(ctx context.Context, st store.Store) error) (answered bool, did done) {
	m.Helper()
	fault := ""
	if !m.healthy && rapid.IntRange(0, 4).Draw(m.T, "fault at 4") == 4 {
		fault = pick(m, "fault", []string{"the answer is lost", "the context has ended", "the context ends"})
	}
	ctx, cancel := context.WithCancel(m.ctx)
	defer cancel()
	switch {
	case fault == "the context has ended":
		cancel()
		_ = f(ctx, m.db.store)
		return false, no
	case fault == "the context ends" && m.db.hurried != nil:
		wait := time.Duration(rapid.IntRange(1, 1500).Draw(m.T, "µs until the context ends")) * time.Microsecond
		ctx, cancel = context.WithTimeout(ctx, wait)
		defer cancel()
		// Another store finds rows that come back only after a second. Setting the clock makes
		// the next claim look for all of them.
		m.db.setClock(m.offset)
		defer func() { m.db.setClock(m.offset) }()
		if err := f(ctx, m.db.hurried); err != nil {
			must(m, m.db.quiet())
			return false, maybe
		}
		return true, yes
	}
	must(m, f(ctx, m.db.store))
	return fault == "", yes
}

var errRollBack = errors.New("roll back")

// inTransaction calls f in a transaction that may roll back.
func (m *machine) inTransaction(f func(ctx context.Context, in store.Store) error) done {
	m.Helper()
	rollBack := !m.healthy && rapid.IntRange(0, 5).Draw(m.T, "rolls back at 5") == 5
	err := m.db.store.Transaction(m.ctx, "", func(ctx context.Context, _ any, in store.Store) error {
		err := f(ctx, in)
		if err == nil && rollBack {
			err = errRollBack
		}
		return err
	})
	if rollBack && errors.Is(err, errRollBack) {
		return no
	}
	must(m, err)
	return yes
}

// saw counts a situation of mustHappen.
func (m *machine) saw(happened bool, what string) {
	if happened {
		m.seen[what]++
	}
}

func pick[E any](m *machine, label string, from []E) E {
	return from[rapid.IntRange(0, len(from)-1).Draw(m.T, label)]
}

// some picks one or more, in any order.
func some[E any](m *machine, label string, from []E) []E {
	indexes := make([]int, len(from))
	for i := range indexes {
		indexes[i] = i
	}
	var picked []E
	for _, i := range rapid.Permutation(indexes).Draw(m.T, label)[:rapid.IntRange(1, len(from)).Draw(m.T, "how many")] {
		picked = append(picked, from[i])
	}
	return picked
}

func sortedKeys[K cmp.Ordered, V any](from map[K]V) []K { return slices.Sorted(maps.Keys(from)) }

func filter[E any](all []E, keep func(E) bool) (kept []E) {
	for _, e := range all {
		if keep(e) {
			kept = append(kept, e)
		}
	}
	return kept
}

// distinct keeps the first message of each delivery, so that a call is one statement.
func distinct(messages []waybill.Message) []waybill.Message {
	return firsts(messages, func(message waybill.Message) int64 { return message.DeliveryID })
}

// firsts keeps the first element with each id.
func firsts[E any](all []E, id func(E) int64) (kept []E) {
	for _, e := range all {
		if !slices.ContainsFunc(kept, func(k E) bool { return id(k) == id(e) }) {
			kept = append(kept, e)
		}
	}
	return kept
}
