package turns_test

import (
	"context"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

// withReminder has an ordered receiver for which a1 is due tomorrow.
func withReminder() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[job](reg, "job")
	waybill.OnEach(reg, receiver, func(_ context.Context, j job) ([]waybill.Target, error) {
		target := waybill.Target{Name: j.Name[:1]}
		if j.Name == "a1" {
			target.DueAt = time.Now().Add(24 * time.Hour)
		}
		return []waybill.Target{target}, nil
	}, func(context.Context, job, string) error { return nil }, waybill.Options{Flow: &waybill.Flow{Ordered: true}})
	return reg
}

// The commands of a release without order leave no turn request, like these statements.
func TestChangeWithoutATurnRequestFreesTheKey(t *testing.T) {
	onEachStore(t, withReminder(), func(b *testBundle) {
		b.fire("a1 a2 b1 b2 c1 c2")
		b.claims("b1 c1")
		b.fail("b1")
		b.end("c1", store.Ack{Status: waybill.Pending, Wait: time.Hour, Error: "refused"})
		b.claims("")
		b.db.Advance(21 * time.Second)
		b.claims("")
		if requests := b.db.Count("flow_note"); requests != 0 {
			b.Errorf("keys that still wait have %d requests", requests)
		}

		b.db.Exec("UPDATE #history SET retried_at = ended_at WHERE outcome = 'failed'")
		b.db.Exec("DELETE FROM #delivery WHERE id IN (1, 5)")
		b.db.Advance(21 * time.Second)
		b.claims("a2 b2 c2")
	})
}

func TestWaitHasTheNextTimeOfARate(t *testing.T) {
	onEachStore(t, with(waybill.Flow{Key: byLetters, PerKey: waybill.Limit{Rate: 1, Per: 24 * time.Hour}}), func(b *testBundle) {
		b.limit(flow.Setting{Scope: flow.OneKey, Target: "b", Rate: new(1.0 / (48 * 60 * 60))})
		b.fire("a1 a2 b1 b2")
		b.claims("a1 b1")
		b.succeed("a1 b1")
		ran := time.Now()
		for range 2 {
			b.claims("")
			for key, want := range map[string]time.Duration{"a": 24 * time.Hour, "b": 48 * time.Hour} {
				if got := b.waits(key, flow.Rate).Until.Sub(ran); (got - want).Abs() > 5*time.Minute {
					b.Errorf("the next run of %s is %s after the last one, want %s", key, got, want)
				}
			}
			b.db.Advance(3 * time.Hour)
		}
	})
}

func TestRelayWithoutTheFlowWarns(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for name, test := range map[string]struct {
			fires, relay *waybill.Registry
			warns        bool
		}{
			"plain relay":         {ordered(), declare(waybill.Options{}), true},
			"relay with targets":  {ordered(), withTargets(), true},
			"same flow":           {ordered(), ordered(), false},
			"targets and no flow": {withTargets(), withTargets(), false},
		} {
			logger, log := logtest.New()
			b := onPostgres(t, test.fires)
			b.fire("a1")
			b.store = must(postgres.Open(t.Context(), b.db.Pool, test.relay, postgres.Options{Namespace: "shop", Logger: logger}))(t)
			b.claims("a1")
			if lines := log.Lines("level=WARN", "no relay declares", "receiver=crm"); (len(lines) > 0) != test.warns {
				t.Errorf("%s: the warnings are %q", name, lines)
			}
		}
	})
}
