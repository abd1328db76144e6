package prune

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/store"
)

func (r recorded) String() string { return strings.Join(r.lines(), ", ") }

func (r recorded) lines() (lines []string) {
	for _, service := range slices.Sorted(maps.Keys(r)) {
		lines = append(lines, cmp.Or(service, "no service")+": "+Span(r[service]))
	}
	return lines
}

// Span returns a time as `bridge retention` takes it. 0 stands for the default.
func Span(keep time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case keep == 0:
		return "default"
	case keep >= stored.Forever:
		return "forever"
	case keep%day == 0:
		return fmt.Sprintf("%dd", keep/day)
	case keep%time.Hour == 0:
		return fmt.Sprintf("%dh", keep/time.Hour)
	}
	return keep.String()
}

// Recorded returns a line for each service that has recorded a time, and then one for each event with its own retention.
func Recorded(ctx context.Context, st store.Store) ([]string, error) {
	known, err := readFacts(ctx, st)
	if err != nil {
		return nil, err
	}
	records, err := owners.Read(ctx, st.Tables())
	if err != nil {
		return nil, err
	}
	var ofEvents []string
	for _, service := range records.Services() {
		for _, own := range records.RetentionsOf(service) {
			var parts []string
			if own.Keep > 0 && (own.Keep != stored.KeepAtOnce || own.When == "") {
				parts = append(parts, "keep "+Span(own.Keep))
			}
			if own.When != "" {
				parts = append(parts, "delete when "+string(own.When))
			}
			if parts != nil {
				ofEvents = append(ofEvents, fmt.Sprintf("%s, event %s: %s", own.Service, own.Event, strings.Join(parts, ", ")))
			}
		}
	}
	slices.Sort(ofEvents)
	return append(known.all.lines(), slices.Compact(ofEvents)...), nil
}

// Describe returns the lines of a preview about what an operator's prune deletes.
func Describe(ctx context.Context, st store.Store, keep time.Duration) (lines []string, err error) {
	plan, err := ForOperator(ctx, st, keep)
	if err != nil {
		return nil, err
	}
	now, err := st.Now(ctx)
	add := func(whose string, keep time.Duration) {
		if keep >= stored.Forever {
			lines = append(lines, whose+": all are kept")
			return
		}
		cutoff := now.Add(-keep).UTC().Format("2006-01-02 15:04")
		lines = append(lines, fmt.Sprintf("%s: deleted if they finished before %s UTC (%s ago)", whose, cutoff, Span(keep)))
	}
	for _, service := range slices.Sorted(maps.Keys(plan.Request.Keeps)) {
		if service != "" {
			add("events of "+service, plan.Request.Keeps[service])
		}
	}
	if len(plan.Request.Keeps) == 0 {
		add("all events", plan.Request.Keep)
	} else {
		add("events without a service", plan.Request.KeepOf(""))
	}
	return append(lines, "an event's own retention also applies, and its deliveries and finished batches go with it",
		"the log of actions stays for at least a year"), err
}

// Times returns the times that the plan applies, for its record in the log. It names the services if theirs differ.
func (p Plan) Times() string {
	times := recorded(p.Request.Keeps)
	if distinct := slices.Compact(slices.Sorted(maps.Values(times))); len(distinct) > 1 {
		return times.String()
	}
	return Span(p.Request.KeepOf(""))
}
