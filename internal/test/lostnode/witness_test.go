//go:build soak

package lostnode

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"
)

// run is one request of a receiver.
type run struct {
	job
	node         string
	began, ended time.Time
	answered     bool // otherwise it is still going, its context has ended or its process has died
}

// witness is the destination of all receivers. It records their runs by one clock, and decides when they finish.
type witness struct {
	url string

	mu      sync.Mutex
	runs    []run  // in the order of their starts
	stopped string // the first node that has reached its step
	holds   func(run) bool
	changed chan struct{} // closed when holds is replaced
}

// newWitness returns a witness that doesn't let any run finish yet.
func newWitness(t *testing.T) *witness {
	w := &witness{holds: func(run) bool { return true }, changed: make(chan struct{})}
	mux := http.NewServeMux()
	mux.HandleFunc("/{node}/run", w.serveRun)
	mux.HandleFunc("/{node}/step", w.serveStep)
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	w.url = server.URL
	return w
}

// holdOnly lets all other runs finish, now and in future.
func (w *witness) holdOnly(holds func(run) bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	close(w.changed)
	w.holds, w.changed = holds, make(chan struct{})
}

func (w *witness) serveRun(_ http.ResponseWriter, request *http.Request) {
	r := run{node: request.PathValue("node")}
	if body, err := io.ReadAll(request.Body); err != nil || json.Unmarshal(body, &r.job) != nil {
		return // the node was killed
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	r.began = time.Now()
	w.runs = append(w.runs, r)
	i := len(w.runs) - 1
	w.wait(request, r)
	w.runs[i].ended, w.runs[i].answered = time.Now(), request.Context().Err() == nil
}

// serveStep holds the first node that gets here, as if it had a run without a job.
func (w *witness) serveStep(_ http.ResponseWriter, request *http.Request) {
	_, _ = io.Copy(io.Discard, request.Body) // or the server wouldn't notice that the node has gone
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopped == "" {
		w.stopped = request.PathValue("node")
	}
	if w.stopped == request.PathValue("node") {
		w.wait(request, run{node: w.stopped})
	}
}

// wait unlocks w.mu while the run is held.
func (w *witness) wait(request *http.Request, r run) {
	for w.holds(r) && request.Context().Err() == nil {
		changed := w.changed
		w.mu.Unlock()
		select {
		case <-changed:
		case <-request.Context().Done():
		}
		w.mu.Lock()
	}
}

func (w *witness) stoppedNode() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.stopped
}

// find returns the runs that match, in the order of their starts.
func (w *witness) find(matches func(run) bool) []run {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.runs), func(r run) bool { return !matches(r) })
}

func anyRun(run) bool       { return true }
func noRun(run) bool        { return false }
func isPosting(r run) bool  { return r.Account != "" }
func isAnswered(r run) bool { return r.answered }
func isRunning(r run) bool  { return r.ended.IsZero() }

// audit checks runs that have all ended.
func audit(t *testing.T, runs []run) {
	t.Helper()
	next := 1
	for i, r := range runs {
		for _, earlier := range runs[:i] {
			exclusive := earlier.job == r.job || (isPosting(earlier) && isPosting(r))
			if exclusive && earlier.ended.After(r.began) {
				t.Errorf("%v on %s overlapped %v on %s for %s", r.job, r.node, earlier.job, earlier.node, earlier.ended.Sub(r.began))
			}
			if earlier.job == r.job && earlier.answered {
				t.Errorf("%v ran again on %s after it had finished on %s", r.job, r.node, earlier.node)
			}
		}
		if isPosting(r) && r.N != next {
			t.Errorf("posting %d started on %s when it was the turn of posting %d", r.N, r.node, next)
		}
		if isPosting(r) && r.answered {
			next = r.N + 1
		}
	}
}
