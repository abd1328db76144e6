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
	"github.com/waybill-go/waybill/store"
)

func (r recorded) String() string { return strings.Join(r.lines(), ", ") }

func (r recorded) lines() (lines []string) {
	for _, service := range slices.Sorted(maps.Keys(r)) {
		lines = append(lines, cmp.Or(service, "no service")+": "+span(r[service]))
	}
	return lines
}

func span(keep time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case keep >= stored.Forever:
		return "forever"
	case keep%day == 0:
		return fmt.Sprintf("%dd", keep/day)
	}
	return keep.String()
}

// Recorded returns a line for each service that has recorded a time.
func Recorded(ctx context.Context, st store.Store) ([]string, error) {
	known, err := readFacts(ctx, st)
	return known.all.lines(), err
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
		lines = append(lines, fmt.Sprintf("%s: deleted if they finished before %s UTC (%s ago)", whose, cutoff, span(keep)))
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
	return append(lines, "an event's own retention also applies, and its deliveries and finished batches go with it"), err
}
