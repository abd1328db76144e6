//go:build system || soak

package upgrade_test

import (
	"context"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// serviceProgram declares the receivers and schedules of testdata/format5-2994695/services.go.
func (b *testBundle) serviceProgram() *flowProgram {
	p, reg := &flowProgram{testBundle: b}, waybill.NewRegistry("shop")
	ordered := &waybill.Flow{Key: waybill.KeyOf(func(e entry) string { return e.Key }), Ordered: true}
	targets := func(context.Context, *waybill.Event) ([]waybill.Target, error) {
		return []waybill.Target{{Name: "a"}, {Name: "b"}}, nil
	}
	for _, r := range []waybill.Receiver{
		{Key: "ordered", Options: waybill.Options{Subscribe: true, Flow: ordered}},
		{Key: "targeted", Options: waybill.Options{Subscribe: true}, Targets: targets},
		{Key: "plain", Options: waybill.Options{Subscribe: true}},
		{Key: "bystander"},
		{Key: "time"},
		{Key: "last"},
	} {
		r.Event, r.Run = r.Key, p.receive
		reg.Add(r)
	}
	for _, name := range []string{"active", "paused"} {
		waybill.Every(reg, name, "@hourly", func(at time.Time) waybill.Event { return entryEvent("time", name, at.Hour()) })
	}
	b.options.Registry = reg
	return p
}

func TestServicesOfCommit2994695(t *testing.T) {
	onOlderStores(t, func(b *testBundle) {
		ctx, ann := b.Context(), ops.Action{By: "ann", Reason: "upgraded"}
		b.load("5-2994695").migrate()
		p := b.serviceProgram()

		p.start(90 * time.Minute)
		p.expect(arrivals{
			"ordered unplanned": "1 2 3", "ordered failed": "1 2", "ordered failed-and-passed": "1",
			"ordered incoming": "1 2 3", "ordered incoming-failed": "1",
			"targeted unplanned to a": "1", "targeted unplanned to b": "1",
			"targeted failed to a": "1", "targeted failed to b": "1",
			"targeted incoming to a": "1", "targeted incoming to b": "1",
			"plain unplanned": "1", "time active": "7",
		})
		b.equal("incoming rows and their errors", b.rows("SELECT count(*), count(error) FROM new.incoming"), []string{"1|1"})

		report, err := ops.Status(ctx, p.store, nil)
		b.must(err)
		var missed []string
		for _, problem := range report.Problems {
			if problem.Kind == "unmatched" && problem.Receiver != "" {
				missed = append(missed, problem.Receiver)
			}
		}
		b.equal("receivers that have missed events", missed, []string{"bystander"})

		_, err = ops.Replay(ctx, p.store, "bystander", store.EventFilter{}, ann)
		b.must(err)
		_, err = ops.ResumeKey(ctx, p.store, "ordered", "paused", ann)
		b.must(err)
		_, err = ops.ResumeSchedule(ctx, p.store, "paused", ann)
		b.must(err)
		p.start(150 * time.Minute)
		p.expect(arrivals{
			"bystander missed": "1", "bystander unchecked": "1", "ordered paused": "2 3 4",
			"time active": "8", "time paused": "8",
		})
	})
}
