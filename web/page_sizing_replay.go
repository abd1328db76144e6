package web

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill/internal/planner"
	"github.com/waybill-go/waybill/internal/planner/coverage"
	traffic "github.com/waybill-go/waybill/internal/planner/replay"
	"github.com/waybill-go/waybill/internal/text/escape"
)

// replayInputs are the inputs that apply to recorded traffic. Any other one describes a load by its averages.
var replayInputs = []string{"workers", "wait", "growth", "receiver_count", "processes"}

// asksForReplay reports whether the URL is about the lane's recorded traffic.
func (r *request) asksForReplay() bool {
	has := func(name string) bool { return r.FormValue(name) != "" }
	if slices.ContainsFunc(planInputs, func(in planInput) bool { return has(in.name) && !slices.Contains(replayInputs, in.name) }) {
		return false
	}
	explicit := has("wait") || has("since") || has("until")
	if r.api && !explicit { // programs rely on the values of the current load
		return false
	}
	if question := questionParam.of(r); question != "" {
		return question == "today" || question == "growth"
	}
	return explicit || len(r.given) == 0
}

// sharedTrace keeps a large trace for a minute, so that neither the form nor the page's refresh reads it again.
type sharedTrace struct{ *traffic.Trace }

func (t sharedTrace) lifetime() time.Duration {
	const large = 10_000 // jobs
	if t.Trace != nil && (len(t.Jobs) > large || t.Minutes != nil) {
		return time.Minute
	}
	return 0
}

// sharedBooks does the same for the sums of a large history, which a script that polls the API needs too.
type sharedBooks struct{ *coverage.Books }

func (b sharedBooks) lifetime() time.Duration {
	if b.Books == nil {
		return 0
	}
	return time.Minute
}

// sharingBooks returns the context for a measurement.
func (r *request) sharingBooks() context.Context {
	return coverage.WithShare(r.Context(), func(key string, survey func() (*coverage.Books, error)) (*coverage.Books, error) {
		found, err := r.sums.get(r.Context(), question{address: key}, func() (any, error) {
			week, err := survey()
			if err != nil {
				return sharedBooks{}, err
			}
			return sharedBooks{week}, nil
		})
		week, _ := found.(sharedBooks)
		return week.Books, err
	})
}

// shareTraffic makes a request read the lane's history at most once, and share it with other requests.
func (r *request) shareTraffic(l *lanePage) {
	read := l.source.Traffic
	once := sync.OnceValues(func() (*traffic.Trace, error) {
		found, err := r.traces.get(r.Context(), question{address: l.Name() + "?" + r.FormValue("since") + "&" + r.FormValue("until")}, func() (any, error) {
			trace, err := read(r.Context())
			return sharedTrace{trace}, err
		})
		trace, _ := found.(sharedTrace)
		return trace.Trace, err
	})
	l.source.Traffic = func(context.Context) (*traffic.Trace, error) { return once() }
}

// replayToday adds a replay to the lane's own advice, which is always for today's slots and traffic.
func (r *request) replayToday(l *lanePage, wait time.Duration) (err error) {
	today := planner.Request{Question: l.source.Question()}
	today.Wait = wait
	if l.Advice, err = planner.Answer(r.Context(), l.source, today); err == nil {
		l.Advice.Live = nil // the lane has the same values
	}
	return err
}

func (l *lanePage) replayCommand(q planner.Request) string {
	text := "bridge size --live --lane " + escape.Shell(l.Name())
	add := func(applies bool, flag string, value any) {
		if applies {
			text += fmt.Sprintf(" --%s %v", flag, value)
		}
	}
	add(q.Wait > 0, "wait", planner.Span(q.Wait.Seconds()))
	add(l.Form.Since != "", "since", escape.Shell(l.Form.Since))
	add(l.Form.Until != "", "until", escape.Shell(l.Form.Until))
	add(q.Growth != 1, "growth", q.Growth)
	add(q.Load.Workers != q.Running || (q.Given("processes") && q.Given("slots")), "slots", q.Load.Workers)
	add(q.Receivers > 1 || q.Receivers != l.source.Question().Receivers, "receiver-count", q.Receivers)
	add(q.Given("processes"), "processes", q.Processes)
	return text
}
