package truth

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
)

// ledger has all that the test has asked for, and all that receivers saw. Its mutex also guards each destination.
type ledger struct {
	mu         sync.Mutex
	declared   []*receiver // of all releases
	number     int64       // of the last event
	misspelled *work       // the first row from SQL that no receiver gets
	dropped    bool        // paid has been fired after its last receiver had dropped it
	violations []violation
	nextAnswer map[*receiver]*answer // for the work of the next event
}

type violation struct{ class, text string }

// destination is what a receiver calls.
type destination struct {
	works   []*work           // in the order of their events
	answers map[string]answer // by key; the others succeed
	paused  map[string]bool   // by key, or "" for all
	removed bool              // its subscription has ended, or its service no longer fires its event

	pausedByAdvice bool
	deferred       bool      // it has returned waybill.Defer
	down           time.Time // when it last refused all keys
	troubled       time.Time // when its work was last held up
}

// answer is how a destination treats a request.
type answer struct {
	takes  time.Duration
	err    error
	status int  // of a webhook's endpoint
	defers bool // err is from waybill.Defer
}

// work is one event for one receiver.
type work struct {
	payload
	receiver *receiver
	event    string
	schedule *service // that has to fire it; nil for other events
	due      time.Time
	resumed  time.Time // the end of its last pause
	answer   *answer   // replaces that of the destination
	optional bool      // it need not arrive
	fired    bool      // a relay of its schedule has run since it became due
	fromSQL  bool      // its event is an incoming row

	undeclared bool // by the program that has fired it, so a relay has to create its delivery

	running   bool
	failures  int       // runs that have failed, or were cut off
	dropped   time.Time // since when only an operator can make it arrive
	arrived   time.Time
	mayRepeat bool // its worker was killed before the ack
}

func (w *work) String() string {
	if w == nil || w.receiver == nil {
		return "no receiver gets a row from SQL"
	}
	return fmt.Sprintf("%s %d (key %q) for %s has been due since %s and has not arrived, after %d failed runs",
		w.event, w.N, w.Key, w.receiver.name, w.due.UTC().Format(time.TimeOnly), w.failures)
}

func (w *work) owed() bool { return w.arrived.IsZero() && !w.optional && !w.due.After(time.Now()) }

// change runs f with the ledger locked.
func (l *ledger) change(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func (l *ledger) nextNumber() int64 { l.number++; return l.number }

// expect enters the work of an event.
func (l *ledger) expect(event string, p payload) map[*receiver]*work {
	l.mu.Lock()
	defer l.mu.Unlock()
	entered := map[*receiver]*work{}
	for _, r := range l.declared {
		if r.gets(event) && !r.removed {
			entered[r] = &work{payload: p, receiver: r, event: event, due: time.Now().Add(r.options.Delay)}
			entered[r].answer = l.nextAnswer[r]
			r.works = append(r.works, entered[r])
		}
	}
	return entered
}

func (l *ledger) expectTime(r *receiver, owner *service, at time.Time) {
	w := &work{payload: payload{N: at.Unix()}, receiver: r, event: owner.schedule, schedule: owner, due: at}
	r.works = append(r.works, w)
}

// receive is a run of any receiver.
func (l *ledger) receive(ctx context.Context, r *receiver, d *waybill.Delivery) answer {
	w, a := l.begin(r, d)
	if !clock.Sleep(ctx, a.takes) {
		a = answer{err: context.Cause(ctx)}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	w.running = false
	if a.err == nil {
		l.arrive(w)
		return answer{status: http.StatusOK}
	}
	w.failures++
	r.deferred = r.deferred || a.defers
	isCutOff := ctx.Err() != nil && a.err != waybill.ErrTimeout && a.err != waybill.ErrLeaseLost
	if waybill.IsPermanent(a.err) || (d.Attempt >= d.MaxAttempts && !a.defers && !isCutOff) {
		w.dropped = time.Now()
	}
	return a
}

func (l *ledger) begin(r *receiver, d *waybill.Delivery) (*work, answer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := decode(d.Event)
	i := slices.IndexFunc(r.works, func(w *work) bool { return w.N == p.N })
	if i < 0 { // only an earlier release declares the event
		return &work{receiver: r}, answer{}
	}
	w := r.works[i]
	w.running, w.dropped = true, time.Time{}
	for _, earlier := range r.works[:i] { // after an outage, a schedule fires only its latest time
		earlier.optional = earlier.optional || (w.schedule != nil && earlier.failures == 0 && !earlier.running)
	}
	return w, *cmp.Or(w.answer, new(r.answers[w.Key]))
}

// arrive records a success, and checks that it is the first one and in order.
func (l *ledger) arrive(w *work) {
	if !w.arrived.IsZero() && !w.mayRepeat {
		l.violations = append(l.violations, violation{"twice", fmt.Sprint(w.receiver.name, " got ", w.N, " twice")})
	}
	if before := w.ahead(); before != nil && before.event == w.event && !before.undeclared {
		l.violations = append(l.violations, violation{"order", fmt.Sprint(w.N, " arrived, but ", before)})
	}
	w.arrived = time.Now()
}

// ahead returns the first work that an ordered receiver must get before w, or nil.
func (w *work) ahead() *work {
	for _, other := range w.receiver.works {
		if w.receiver.style == ordered && other.N < w.N && other.Key == w.Key && other.owed() {
			return other
		}
	}
	return nil
}

// missing returns the first work that is owed, or nil.
func (l *ledger) missing() *work {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.declared {
		for _, w := range r.works {
			if w.arrived.IsZero() && !w.optional && (w.schedule == nil || w.owed()) {
				return w
			}
		}
	}
	return nil
}

// summary says what each receiver saw. An event is its number and due time, its failed runs, and when it arrived.
func (l *ledger) summary() string {
	var text strings.Builder
	for _, r := range l.declared {
		fmt.Fprintf(&text, "%s saw:", r.name)
		for _, w := range r.works {
			switch late := w.arrived.Sub(w.due).Round(time.Second); {
			case w.owed():
				fmt.Fprintf(&text, " [%s %s: never, %d failed]", w.due.UTC().Format("04:05"), w.Key, w.failures)
			case late > patience:
				fmt.Fprintf(&text, " [%s %s: after %s, %d failed]", w.due.UTC().Format("04:05"), w.Key, late, w.failures)
			case !w.arrived.IsZero():
				text.WriteString(" .")
			}
		}
		text.WriteString("\n")
	}
	return text.String()
}

// startEndpoints starts the server for webhooks, which answers with the status in the path. It keeps no connection,
// because simulated time stands still while a goroutine reads from a socket.
func startEndpoints(t *testing.T) (url string) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, _ := strconv.Atoi(r.URL.Path[1:])
		w.Header().Set("Connection", "close")
		w.WriteHeader(cmp.Or(status, http.StatusServiceUnavailable))
	}))
	t.Cleanup(server.Close)
	return server.URL
}
