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

func (r recorded) String() string {
	var parts []string
	for _, service := range slices.Sorted(maps.Keys(r)) {
		parts = append(parts, cmp.Or(service, "no service")+": "+span(r[service]))
	}
	return strings.Join(parts, ", ")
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

// cutoff says in words which events a prune at a time deletes, apart from those with their own retention.
func (p Plan) cutoff(at time.Time) string {
	before := func(keep time.Duration) string {
		if keep >= stored.Forever {
			return "never"
		}
		return fmt.Sprintf("before %s UTC (%s ago)", at.Add(-keep).UTC().Format("2006-01-02 15:04"), span(keep))
	}
	usual := p.Request.KeepOf("")
	text := "those that finished " + before(usual)
	if usual >= stored.Forever {
		text = "none by their age"
	}
	for _, service := range slices.Sorted(maps.Keys(p.Request.Keeps)) {
		if keep := p.Request.Keeps[service]; keep != usual {
			text += fmt.Sprintf("; of the service %s: %s", service, before(keep))
		}
	}
	return text
}

// Describe returns the sentence of a preview about what an operator's prune deletes.
func Describe(ctx context.Context, st store.Store, keep time.Duration) (string, error) {
	plan, err := ForOperator(ctx, st, keep)
	if err != nil {
		return "", err
	}
	now, err := st.Now(ctx)
	return "which events: " + plan.cutoff(now) + ", and any whose own retention has ended. " +
		"Their deliveries and finished batches go with them", err
}
