package figures_test

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// addDeferred adds rows whose last run was deferred 20 minutes ago.
func (b *backlog) addDeferred(c class, kind store.Deferral) {
	b.Helper()
	before, snoozedUntil := b.lastID, "NULL"
	c.lastError = string(kind)
	b.add(c)
	if kind == store.Snoozed {
		snoozedUntil = b.db.Time(time.Now().Add(c.next))
	}
	b.db.Exec(fmt.Sprintf(`UPDATE #delivery SET deferred_as = '%s', snoozed_until = %s, deferred_at = %s, taken_at = %[3]s WHERE id > %d`,
		kind, snoozedUntil, b.db.Time(time.Now().Add(-20*time.Minute)), before))
}

// A large backlog of deferred deliveries is probed first, unlike a small one. The few others among them must count.
func TestALargeDeferredBacklogHasAnExactStatus(t *testing.T) {
	for _, kind := range stores.Kinds() {
		for _, c := range []struct {
			receiver  string
			many, few store.Deferral
		}{
			{"plain", store.Snoozed, store.Unavailable},
			{"plain", store.Unavailable, store.Snoozed},
			{"ordered", store.Snoozed, store.Unavailable},
		} {
			inTurn(t, fmt.Sprint(kind.Name, "/", c.receiver, "/", c.many), func(t *testing.T) {
				b := openBacklog(t, kind.New(t), 0)
				request := store.ClaimRequest{Relay: "relay", Receivers: []string{"ordered"}, Limit: 1, Lease: time.Hour}
				b.must(b.Claim(b.Context(), request)) // declares the order
				b.serve(c.receiver, 0)
				of := func(target string, rows int, due, next time.Duration) class {
					return class{receiver: c.receiver, target: target, rows: rows, due: due, next: next}
				}
				b.addDeferred(of("a", 400, -3*time.Hour, 10*time.Minute), c.many)
				b.addDeferred(of("b", 2, -time.Hour, 20*time.Minute), c.few)
				b.addDeferred(of("c", 1, -2*time.Hour, -15*time.Minute), c.many)
				b.add(of("a", 3, -150*time.Minute, -150*time.Minute))
				b.add(of("d", 4, time.Hour, time.Hour))
				b.add(class{receiver: c.receiver, target: "e", rows: 5, due: -time.Hour, next: 20 * time.Minute, lastError: "refused"})
				b.add(class{receiver: c.receiver, target: "f", rows: 1, due: -time.Hour, next: -time.Hour, queued: true})
				b.add(class{receiver: tasks, target: "mail", rows: 6, due: -time.Minute, next: -time.Minute})
				b.addDeferred(of("g", 400, -3*time.Hour, 30*time.Minute), c.many)

				status := func(threshold int64) (text []byte) {
					withThreshold(threshold, func() {
						report, err := ops.Status(b.Context(), b.Store, nil)
						b.must(nil, err)
						text, err = json.MarshalIndent([]any{report.Problems, report.Receivers, report.Estimated}, "", " ")
						b.must(nil, err)
					})
					return text
				}
				small, large := string(status(math.MaxInt32)), string(status(100))
				if diff := cmp.Diff(small, large); diff != "" || !strings.Contains(large, "partly unavailable") {
					t.Errorf("the status is %s\n-as a small backlog +as a large one:\n%s", large, diff)
				}
			})
		}
	}
}
