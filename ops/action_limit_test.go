package ops_test

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// setLimit returns the text and the warnings of a change, or its error. The receiver defaults to crm.
func setLimit(ctx context.Context, st store.Store, request ops.LimitRequest, action ops.Action) string {
	request.Receiver = cmp.Or(request.Receiver, "crm")
	change, err := ops.SetLimit(ctx, st, request, action)
	if err != nil {
		return err.Error()
	}
	return strings.Join(append([]string{change.Text}, change.Warnings...), "; ")
}

func (b *testBundle) setLimit(request ops.LimitRequest) string {
	return setLimit(b.Context(), b.Store, request, byAnn)
}

func limitsText(t *testing.T, st store.Store, receiver string) (lines []string) {
	t.Helper()
	limits, err := ops.Limits(t.Context(), st, receiver)
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range limits {
		lines = append(lines, fmt.Sprintf("%s | %s | %s | %s | %v %s", l.Receiver, l.Subject(), l.InForce, l.Declared, l.Set, l.By))
	}
	return lines
}

func TestSetLimit(t *testing.T) {
	onEachStore(t, func(b *storeBundle) {
		set := func(values ops.LimitValues, action ops.Action) string {
			return setLimit(b.Context(), b, ops.LimitRequest{LimitValues: values}, action)
		}
		equal(b, "dry run", set(ops.LimitValues{Rate: new(5.0)}, ops.Action{DryRun: true}), "the limit for all deliveries of crm would be rate 5/s")
		equal(b, "limits", limitsText(b.T, b, ""), []string(nil))
		equal(b, "limits", limitsText(b.T, b, "crm"), []string{"crm | all deliveries | none | none | <nil> "})

		b.fire(10)
		set(ops.LimitValues{Rate: new(20.0), Burst: new(5)}, byAnn)
		equal(b, "change", set(ops.LimitValues{Concurrency: new(3)}, byAnn), "the limit for all deliveries of crm is rate 20/s, burst 5, concurrency 3")
		equal(b, "limits", limitsText(b.T, b, ""), []string{"crm | all deliveries | rate 20/s, burst 5, concurrency 3 | none | rate 20/s, burst 5, concurrency 3 ann@host"})
		equal(b, "change", set(ops.LimitValues{Rate: new(0.0)}, byAnn), "the limit for all deliveries of crm is concurrency 3")

		reset := ops.LimitRequest{Reset: true}
		equal(b, "reset", setLimit(b.Context(), b, reset, byAnn), "there is no limit for all deliveries of crm")
		contains(b.T, setLimit(b.Context(), b, reset, byAnn), "nothing is reset")
		equal(b, "limits", limitsText(b.T, b, ""), []string(nil))
		records, err := b.Events(b.Context(), store.EventFilter{Name: "waybill.action"})
		b.must(err)
		equal(b, "records", len(records), 4)
		equal(b, "record", string(records[1].Payload), `{"action":"limit","by":"ann@host","reason":"the CRM is back","filter":{"receiver":"crm","concurrency":3}}`)
	})
}

func TestLimitsOfKeys(t *testing.T) {
	declared := waybill.Flow{Limit: waybill.Limit{Concurrency: 20}, PerKey: waybill.Limit{Rate: 5}}
	flowTest(t, declared, takes(0), func(b *testBundle) {
		stop := b.serve(1) // a relay writes the declared rules
		time.Sleep(time.Second)
		stop()
		b.fireKey("acme", 1)
		for _, step := range []struct {
			request ops.LimitRequest
			want    string
		}{
			{ops.LimitRequest{PerKey: true, LimitValues: ops.LimitValues{Concurrency: new(2)}}, "the limit for each key of crm is rate 5/s, concurrency 2"},
			{ops.LimitRequest{Target: "acme", LimitValues: ops.LimitValues{Rate: new(0.0)}}, "the limit for key acme of crm is concurrency 2"},
			{ops.LimitRequest{Target: "amce", LimitValues: ops.LimitValues{Concurrency: new(30)}}, "the limit for key amce of crm is rate 5/s, concurrency 30; " +
				"no delivery of key amce is waiting or running now: check its spelling"},
			{ops.LimitRequest{Target: "amce", Reset: true}, "the limit for key amce of crm is rate 5/s, concurrency 2"},
		} {
			equal(b, "change", b.setLimit(step.request), step.want)
		}
		equal(b, "limits", limitsText(b.T, b.Store, "crm"), []string{
			"crm | all deliveries | concurrency 20 | concurrency 20 | <nil> ",
			"crm | each key | rate 5/s, concurrency 2 | rate 5/s | concurrency 2 ann@host",
			"crm | key acme | concurrency 2 | rate 5/s | rate none ann@host",
		})
	})
}

func TestWrongLimits(t *testing.T) {
	flowTest(t, waybill.Flow{Ordered: true}, takes(0), func(b *testBundle) {
		plain := *registry(b.T, "mail").Receiver("mail")
		b.Info().Registry.Add(plain)
		two := ops.LimitValues{Concurrency: new(2)}
		for want, request := range map[string]ops.LimitRequest{
			`there is no receiver "crn": use one of crm, mail`: {Receiver: "crn", LimitValues: two},
			"there is nothing to change":                       {},
			"a reset takes no values":                          {Reset: true, LimitValues: two},
			"for each key or for one target":                   {PerKey: true, Target: "a", LimitValues: two},
			"the deliveries of mail have no keys":              {Receiver: "mail", PerKey: true, LimitValues: two},
			"a key runs one delivery at a time":                {Target: "a", LimitValues: two},
			"a burst needs a rate":                             {LimitValues: ops.LimitValues{Burst: new(2)}},
			"concurrency -1 is not between":                    {LimitValues: ops.LimitValues{Concurrency: new(-1)}},
			"is not between one a year":                        {LimitValues: ops.LimitValues{Rate: new(1e7)}},
		} {
			contains(b.T, b.setLimit(request), "limit: ", want)
		}
		b.wantRecorded()
	})
}

// The command line has no declaration of an outbox.
func TestLimitOfAnOutbox(t *testing.T) {
	t.Parallel()
	statusTest(t, func(b *testBundle) {
		b.outbox()
		request := ops.LimitRequest{Receiver: "waybill.rabbitmq", PerKey: true, LimitValues: ops.LimitValues{Concurrency: new(2)}}
		contains(b.T, b.setLimit(request), "the limit for each key of waybill.rabbitmq is concurrency 2; it only applies to deliveries that have a key")
		request.PerKey = false
		equal(b, "change", b.setLimit(request), "the limit for all messages of waybill.rabbitmq is concurrency 2")
	})
}

func TestRatesAsText(t *testing.T) {
	t.Parallel()
	for want, perSecond := range map[string]float64{
		"20/s": 20, "1000000/s": 1e6, "100/m": 100.0 / 60, "7/h": 7.0 / 3600, "1/d": 1.0 / 86400, "1.234/s": 1.234, "0.5/d": 0.5 / 86400,
		"1000/d": 1000.0 / 86400, "100000/d": 1e5 / 86400, "100/h": 100.0 / 3600, "5000/h": 5000.0 / 3600, "150/m": 2.5,
	} {
		equal(t, "text", ops.Limit{Rate: perSecond}.String(), "rate "+want)
	}
}
