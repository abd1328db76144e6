package cli

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func TestAdviceForAWrongClockKeepsScheduledDeliveries(t *testing.T) {
	t.Parallel()
	for events, wantScheduled := range map[[2]string]int64{{"now", "now"}: 0, {"now", "later"}: 1} {
		b, reg := setup(t, oneReceiver), waybill.NewRegistry()
		reg.Add(waybill.Receiver{
			Key: "a", Event: "*", Run: func(context.Context, *waybill.Delivery) error { return nil },
			Targets: func(_ context.Context, event *waybill.Event) ([]waybill.Target, error) {
				if event.Name == "later" {
					return []waybill.Target{{Name: "t", DueAt: time.Now().Add(72 * time.Hour)}}, nil
				}
				return []waybill.Target{{Name: "t"}}, nil
			},
		})
		st := b.openSQLite(reg)
		st.SetClockOffset(24 * time.Hour)
		for _, name := range events {
			if _, err := st.FireNow(t.Context(), waybill.Event{Name: name, Payload: []byte("1")}); err != nil {
				t.Fatal(err)
			}
		}
		isClock := func(p ops.Problem) bool { return p.Kind == "clock" }
		problems := b.status().Problems
		i := slices.IndexFunc(problems, isClock)
		if i < 0 {
			t.Fatalf("%v: the problems are %+v", events, problems)
		}
		b.followAdvice(shellCommands(t, problems[i].Fix)[0][1:])
		if after := b.status(); slices.ContainsFunc(after.Problems, isClock) || after.Receivers[0].Scheduled != wantScheduled {
			t.Errorf("after %s: %d are scheduled, want %d; problems %+v", problems[i].Fix, after.Receivers[0].Scheduled, wantScheduled, after.Problems)
		}
	}
}

func TestLimitWarnsOfAnOrderThatRelaysLack(t *testing.T) {
	t.Parallel()
	b := setup(t, orderedReceiver)
	st := b.openSQLite(waybill.NewRegistry())
	st.SetClockOffset(-3 * time.Second)
	relay := store.Process{ID: "relay", Kind: "relay", Lanes: []string{"default"}, Queue: &store.QueueState{Flow: true, Receivers: []string{"crm"}}}
	if err := st.Heartbeat(t.Context(), relay); err != nil {
		t.Fatal(err)
	}
	b.says(b.succeeds("limit").out, "warning: this program declares order for crm, and no running relay applies that")
}
