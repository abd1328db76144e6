package web

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/planner"
	"github.com/waybill-go/waybill/internal/planner/coverage"
	traffic "github.com/waybill-go/waybill/internal/planner/replay"
	"github.com/waybill-go/waybill/internal/text/escape"
)

// replayInputs are the sliders that apply to recorded traffic. Any other one describes a load by its averages.
var replayInputs = []string{"workers", "wait", "growth", "receiver_count", "processes"}

// asksForReplay reports whether the URL is about the lane's recorded traffic.
func (r *request) asksForReplay() bool {
	has := func(name string) bool { return r.FormValue(name) != "" }
	if slices.ContainsFunc(sliders, func(s slider) bool { return has(s.Name) && !slices.Contains(replayInputs, s.Name) }) {
		return false
	}
	explicit := has("wait") || has("since")
	if r.api && !explicit { // programs rely on the values of the current load
		return false
	}
	if question := questionParam.of(r); question != "" {
		return question == "today" || question == "growth"
	}
	return explicit || len(r.given) == 0
}

// sharedTrace keeps a large trace for a minute, so that neither a slider nor the page's refresh reads it again.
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

// readTraffic sets the lane's trace if it is needed. Unless the URL names a period, too few runs are no error.
func (r *request) readTraffic(lane *lanePage, since time.Time) error {
	period := r.FormValue("since")
	if period != "" && !r.asksForReplay() {
		return refuse("since replays what happened, but the other parameters describe another load: remove one")
	}
	if !r.asksForReplay() {
		return nil
	}
	found, err := r.traces.get(r.Context(), question{address: lane.Name() + "?" + period}, func() (any, error) {
		trace, err := traffic.OfLane(r.Context(), r.Store, lane.Name(), since)
		return sharedTrace{trace}, err
	})
	switch tooFew := errors.Is(err, traffic.ErrTooFew); {
	case err == nil:
		lane.trace = found.(sharedTrace).Trace
	case period != "" && tooFew:
		return refuse("%w", err)
	case !tooFew:
		return err
	}
	return nil
}

// replay answers the form from the lane's trace. The lane's own advice is always for today's slots and traffic.
func (l *lanePage) replay(measured planner.Question, forAPI bool) error {
	form, today := l.Form, measured
	today.Load.RateLimit, today.Wait = 0, form.seconds("wait") // the trace has the receivers' own limits
	q, growth := today, form.value("growth")
	q.Load.Workers, q.SlotsGiven = l.Plan.Workers, form.input("workers").given
	if q.ProcessesGiven = form.input("processes").given; q.ProcessesGiven {
		q.Processes = int(form.value("processes"))
	}
	if receivers := int(form.value("receiver_count")); receivers > 1 || q.Receivers > 0 { // an Outbox has none
		q.Receivers = receivers
	}
	replay, err := planner.NewReplay(q, l.trace, growth, measured.Workers)
	if err != nil {
		return refuse("%w", err)
	}
	l.Plan.Advice, l.Plan.Command = planner.WithReplay(l.Plan.Advice, replay), l.replayCommand(q, measured)
	form.reachSlots(max(replay.Needed, replay.Workers*replay.WorkerSlots))
	// The page only takes the leases and timeouts from the lane's own advice, so it needs no second replay.
	if forAPI && (growth != 1 || q.Load.Workers != today.Load.Workers || q.Workers != today.Workers || q.ProcessesGiven) {
		replay, err = planner.NewReplay(today, l.trace, 1, measured.Workers)
	}
	if replay != nil && l.Advice != nil {
		l.Advice = planner.WithReplay(l.Advice, replay)
	}
	return err
}

func (l *lanePage) replayCommand(q, measured planner.Question) string {
	text := "bridge size --live --lane " + escape.Shell(l.Name())
	add := func(applies bool, flag string, value any) {
		if applies {
			text += fmt.Sprintf(" --%s %v", flag, value)
		}
	}
	add(q.Wait > 0, "wait", planner.Span(q.Wait.Seconds()))
	add(l.Form.Since != "", "since", escape.Shell(l.Form.Since))
	add(l.Form.value("growth") != 1, "growth", l.Form.value("growth"))
	add(q.Load.Workers != measured.Running || (q.ProcessesGiven && q.SlotsGiven), "slots", q.Load.Workers)
	add(q.Receivers > 1 || q.Receivers != measured.Receivers, "receiver-count", q.Receivers)
	add(q.ProcessesGiven, "processes", q.Processes)
	return text
}
