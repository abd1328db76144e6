package web

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// Overview is the first page: what is wrong, and how each receiver works.
type Overview struct {
	*ops.Report
	More  int                     `json:"receivers_left_out"`
	Hours map[string][]ops.Minute `json:"last_hour"` // by receiver
	Slots *ops.Slots              `json:"slots"`
}

// sharedOverview is the overview for users who may not see payloads.
type sharedOverview struct {
	*Overview
	complete bool // nothing is hidden, so it is also that of the others
}

// shownReceivers limits the page. Receivers with most to do come first if there are more.
const shownReceivers = 500

func overview(r *request) (any, error) {
	o, err := r.concealedOverview(r.Context())
	if err != nil || o.complete || !r.User.Payloads {
		return o.Overview, err
	}
	return r.shared.get(r.Context(), question{payloads: true}, func() (any, error) {
		return r.readOverview(r.Context(), r.Store)
	})
}

func (d *dashboard) concealedOverview(ctx context.Context) (sharedOverview, error) {
	data, err := d.shared.get(ctx, question{}, func() (any, error) {
		st := d.conceal()
		o, err := d.readOverview(ctx, st)
		return sharedOverview{o, !st.hid}, err
	})
	if err != nil {
		return sharedOverview{}, failure{http.StatusServiceUnavailable, err}
	}
	return data.(sharedOverview), nil
}

func (d *dashboard) readOverview(ctx context.Context, st store.Store) (*Overview, error) {
	report, err := ops.Status(ctx, st, d.Queue)
	if err != nil {
		return nil, err
	}
	slots, err := ops.Running(ctx, st)
	if err != nil {
		return nil, err
	}
	o := &Overview{Report: report, Slots: slots, Hours: map[string][]ops.Minute{}}
	if all := report.Receivers; len(all) > shownReceivers {
		slices.SortStableFunc(all, func(a, b *ops.Receiver) int { return cmp.Compare(b.Owed()+b.Failed, a.Owed()+a.Failed) })
		o.More = len(all) - shownReceivers
		report.Receivers = all[:shownReceivers]
	}
	for _, receiver := range report.Receivers {
		o.Hours[receiver.Key] = report.LastHour(receiver)
	}
	return o, nil
}

// curve returns the points of a line through the last hour, for a box of 120 by 24. Both lines
// of a receiver have the same scale. It leaves out the current minute, which is not over.
func curve(hour []ops.Minute, of string) string {
	hour = hour[:len(hour)-1]
	most := int64(1)
	for _, minute := range hour {
		most = max(most, minute.In, minute.Done)
	}
	var points strings.Builder
	for i, minute := range hour {
		value := minute.In
		if of == "done" {
			value = minute.Done
		}
		fmt.Fprintf(&points, "%.1f,%.1f ", float64(i)*120/58, 23-22*float64(value)/float64(most))
	}
	return points.String()
}

// Button leads to a page that helps.
type Button struct{ Text, Path string }

// remedies returns the buttons of a problem that a role may use. The table of package problem has them.
func remedies(p ops.Problem, role Role) (all []Button) {
	found := problem.Finding{
		Kind: problem.Kind(p.Kind), Receivers: []string{p.Receiver}, Lane: p.Lane, Since: p.Since,
		Deliveries: p.Deliveries, Delivery: p.Delivery, RetryNow: p.RetryNow,
	}
	audience := problem.Readers
	if role >= Operate {
		audience = problem.Operators
	}
	for _, button := range found.Buttons() {
		if button.For == problem.Everyone || button.For == audience {
			all = append(all, Button{Text: button.Text, Path: button.Path})
		}
	}
	return all
}
