package feed

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
)

// queues are the queues of a server, with the highest priority first.
type queues struct {
	all    []*queue
	strict bool
}

type queue struct {
	layout.Queue
	priority    int
	feeder      *layout.Feeder
	completions completions
	marked      atomic.Bool // it may have tasks
	drawn       int         // slots that it has won, and hasn't fetched for yet
}

// newQueues ignores the same entries as Asynq, and has the same default.
func newQueues(client redis.UniversalClient, config asynq.Config) queues {
	qs := queues{strict: config.StrictPriority}
	add := func(name string, priority int) {
		q := layout.NewQueue(client, name)
		qs.all = append(qs.all, &queue{Queue: q, priority: priority, feeder: q.NewFeeder()})
	}
	for name, priority := range config.Queues {
		if priority > 0 && strings.TrimSpace(name) != "" {
			add(name, priority)
		}
	}
	if len(qs.all) == 0 {
		add("default", 1)
	}
	slices.SortFunc(qs.all, func(a, b *queue) int { return cmp.Compare(b.priority, a.priority) })
	return qs
}

// index returns -1 for a queue of other servers.
func (qs queues) index(name string) int {
	return slices.IndexFunc(qs.all, func(q *queue) bool { return q.Name() == name })
}

func (qs queues) markAll() {
	for _, q := range qs.all {
		q.marked.Store(true)
	}
}

// mark notes that a queue has new tasks, and reports whether it is one of these. With StrictPriority, the more
// important queues have to be tried first, because they may have plain tasks.
func (qs queues) mark(name string) bool {
	last := qs.index(name)
	for i, q := range qs.all[:last+1] {
		if qs.strict || i == last {
			q.marked.Store(true)
		}
	}
	return last >= 0
}

// choose returns a marked queue and how many of the free slots it may fill, or nil.
//
// Asynq draws a queue for each task, with the priorities as weights. One draw for a whole group would sometimes give every
// slot to the least important queue. So each slot still gets its own draw, and a queue fetches for all that it has won.
// Another draw decides which of the winners goes first. It can't be the one with the most slots, because a queue of plain
// tasks only uses one with each fetch, and would keep its lead.
func (qs queues) choose(free int) (chosen *queue, slots int) {
	var marked []*queue
	drawn := 0
	for _, q := range slices.Backward(qs.all) { // against the order of mark, which may be running
		if q.marked.Load() {
			marked = append(marked, q)
			drawn += q.drawn
		}
	}
	if len(marked) == 0 {
		return nil, 0
	}
	if qs.strict {
		return marked[len(marked)-1], free
	}
	for range free - drawn {
		draw(marked).drawn++
	}
	chosen = draw(slices.DeleteFunc(marked, func(q *queue) bool { return q.drawn == 0 }))
	slots = min(chosen.drawn, free)
	chosen.drawn -= slots
	return chosen, slots
}

// draw returns a random queue, with the priorities as weights.
func draw(from []*queue) *queue {
	tickets := 0
	for _, q := range from {
		tickets += q.priority
	}
	ticket := rand.N(tickets)
	for ticket >= from[0].priority {
		ticket -= from[0].priority
		from = from[1:]
	}
	return from[0]
}
