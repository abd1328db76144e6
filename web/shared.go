package web

import (
	"context"
	"maps"
	"net/http"
	"sync"
	"time"
)

// An answer is kept for restFactor times as long as its read took, as in the metrics. So an open dashboard uses the
// database for 5 % of the time, even while a large backlog makes the status slow. Only reads of more than 3 seconds get
// less rest than that, because people are watching the page.
const (
	restFactor  = 20
	liveEvery   = 2 * time.Second // the shortest rest
	longestRest = time.Minute
)

// shared has the data of the last pages, so that the load on the database does not grow with the
// number of browsers. Readers must not change the data.
type shared struct {
	mu      sync.Mutex
	answers map[question]*sharedAnswer
}

// question identifies requests with the same answer. That of an overview has no address.
type question struct {
	address  string
	payloads bool // the permission of the user
}

type sharedAnswer struct {
	ready   chan struct{}
	data    any
	err     error
	took    time.Duration
	private bool      // the client left during the read, or the answer names its user
	ended   time.Time // guarded by shared.mu
}

// lifetime grows with the time that the read took, unless the data has its own. An error is only kept briefly, so that
// the pages recover with the database, and so is a page that is still waiting for a chart.
func (a *sharedAnswer) lifetime() time.Duration {
	if data, ok := a.data.(interface{ lifetime() time.Duration }); ok {
		return data.lifetime()
	}
	if a.err != nil {
		return liveEvery
	}
	if page, ok := a.data.(interface{ isLoading() bool }); ok && page.isLoading() {
		return liveEvery
	}
	return min(max(restFactor*a.took, liveEvery), longestRest)
}

// get returns an answer that is within its lifetime. Only one caller reads it.
func (s *shared) get(ctx context.Context, q question, read func() (any, error)) (any, error) {
	for {
		answer, isNew := s.find(q)
		if isNew {
			defer s.finish(q, answer) // even after a panic
			began := time.Now()
			answer.data, answer.err = read()
			answer.took = time.Since(began)
			answer.private = ctx.Err() == context.Canceled || statusOf(answer.err) == http.StatusForbidden
			return answer.data, answer.err
		}
		select {
		case <-answer.ready:
			if !answer.private {
				return answer.data, answer.err
			}
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (s *shared) find(q question) (answer *sharedAnswer, isNew bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.answers, func(_ question, a *sharedAnswer) bool {
		return !a.ended.IsZero() && (a.private || time.Since(a.ended) >= a.lifetime())
	})
	if answer := s.answers[q]; answer != nil {
		return answer, false
	}
	if s.answers == nil {
		s.answers = map[question]*sharedAnswer{}
	}
	s.answers[q] = &sharedAnswer{ready: make(chan struct{}), private: true}
	return s.answers[q], true
}

// finish publishes an answer. A new overview removes the other pages, so that its links don't lead to pages that are
// older than its counts.
func (s *shared) finish(q question, answer *sharedAnswer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	answer.ended = time.Now()
	if q.address == "" {
		maps.DeleteFunc(s.answers, func(other question, _ *sharedAnswer) bool { return other != q && other.payloads == q.payloads })
	}
	close(answer.ready)
}

// forget makes the next requests read the database.
func (s *shared) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.answers)
}

// sharing lets equal requests share their answer.
func sharing(answer func(*request) (any, error)) func(*request) (any, error) {
	return func(r *request) (any, error) {
		form := maps.Clone(r.Form)
		form.Del("done")
		for name, values := range r.URL.Query() {
			if values[0] == "" { // r.Form leaves it out, but a page can refuse it
				form[name] = values
			}
		}
		q := question{address: r.URL.EscapedPath() + "?" + form.Encode(), payloads: r.User.Payloads}
		return r.shared.get(r.Context(), q, func() (any, error) { return answer(r) })
	}
}

// sharingPages leaves out the API, because a script expects to find the rows that it has just written.
func sharingPages(answer func(*request) (any, error)) func(*request) (any, error) {
	return func(r *request) (any, error) {
		if r.api {
			return answer(r)
		}
		return sharing(answer)(r)
	}
}
