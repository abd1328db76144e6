package asynq

import (
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
	"github.com/waybill-go/waybill/internal/storage/taskrows"
)

// readAhead keeps the order of the lists whose later pages are being read. The zero value is ready to use.
type readAhead struct {
	mu    sync.Mutex
	lists map[taskrows.Selection]*listStart
}

// listStart is the start of a list, in the order that it had when it was read.
type listStart struct {
	entries []layout.Entry // nil once they have expired
	saved   int            // how many entries its pages would otherwise have had to read
}

// page returns a range of a list, if all of it was read ahead.
func (r *readAhead) page(key taskrows.Selection, start, end int) (entries []layout.Entry, found bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := r.lists[key]
	if list == nil || end > len(list.entries) {
		return nil, false
	}
	list.saved += end
	return slices.Clone(list.entries[start:end]), true
}

// keep stores a copy of the start of a list for some time.
func (r *readAhead) keep(key taskrows.Selection, entries []layout.Entry, lifetime time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.lists == nil {
		r.lists = map[taskrows.Selection]*listStart{}
	}
	list := &listStart{entries: slices.Clone(entries)}
	r.lists[key] = list
	time.AfterFunc(lifetime, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		list.entries = nil
	})
}

// discard forgets a list, and returns how many reads of entries it has saved.
func (r *readAhead) discard(key taskrows.Selection) (saved int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if list := r.lists[key]; list != nil {
		saved = list.saved
	}
	delete(r.lists, key)
	return saved
}

// movePlain updates the lists of a queue after a task in Redis has got another state.
func (r *readAhead) movePlain(queue, id string, to taskrows.State) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.lists, selection(queue, to))
	for key, list := range r.lists {
		if key == selection(queue, key.State) {
			list.entries = slices.DeleteFunc(list.entries, func(e layout.Entry) bool { return e.ID == id })
		}
	}
}

func (r *readAhead) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lists = nil
}
