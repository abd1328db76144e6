package web

import (
	"context"
	"maps"
	"net/http"
	"sync"
	"time"
)

// shared has the data of the last pages, so that the load on the database does not grow with the
// number of browsers. Readers must not change the data.
type shared struct {
	mu      sync.Mutex
	answers map[question]*sharedAnswer
}

// question identifies requests with the same answer. The zero value is the concealed overview.
type question struct {
	address  string
	payloads bool // the permission of the user
}

type sharedAnswer struct {
	ready   chan struct{}
	data    any
	err     error
	private bool      // the client left during the read, or the answer names its user
	ended   time.Time // guarded by shared.mu
}

// get returns an answer that is at most liveEvery old. Only one caller reads it.
func (s *shared) get(ctx context.Context, q question, read func() (any, error)) (any, error) {
	for {
		answer, isNew := s.find(q)
		if isNew {
			defer s.finish(q, answer) // also after a panic
			answer.data, answer.err = read()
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
		return !a.ended.IsZero() && (a.private || time.Since(a.ended) >= liveEvery)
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

// finish publishes an answer. A new overview removes all others, because it makes browsers ask
// again, and they must not get a page from before the change.
func (s *shared) finish(q question, answer *sharedAnswer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	answer.ended = time.Now()
	if q == (question{}) {
		maps.DeleteFunc(s.answers, func(other question, _ *sharedAnswer) bool { return other != q })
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
		q := question{address: r.URL.EscapedPath() + "?" + form.Encode(), payloads: r.User.Payloads}
		return r.shared.get(r.Context(), q, func() (any, error) {
			data, err := answer(r)
			return data, r.explain(err)
		})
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
