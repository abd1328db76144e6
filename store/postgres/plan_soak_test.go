//go:build soak

package postgres

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/test/services"
)

// The plans at the size of a database that has been in use for a while:
//
//	go test -tags soak -run AtSize -v ./store/postgres

func TestPlansInEachStateAtSize(t *testing.T) { plansInEachState(t, 20_000, 200_000) }

func TestPlansBesideAHistoryAtSize(t *testing.T) { plansBesideAHistory(t, 1_000_000, 500_000) }

func TestOwnIDsBesideAHistoryAtSize(t *testing.T) {
	url := services.Postgres(t)
	p := newPlanTables(t, url)
	const owed = 20_000
	p.fillDue(planRows, owed, 1)
	p.fillSettled(planRows, 1_000_000)
	p.run("UPDATE waybill.event SET dedupe_key = 'k', correlation_id = 'k' WHERE id = 1")
	e := newExplainer(t, url, "auto")
	for range 2 {
		for ids, removed := range map[port.OwnIDs]int64{
			{DedupeKey: "k"}:     0,
			{CorrelationID: "k"}: port.SearchedEvents + owed + 10,
			{DedupeKey: "k", CorrelationID: "k", Either: true}: port.SearchedEvents + owed + 10,
		} {
			// A known failure: a search counts the backlog, and reads that many more of the newest events. That saves looking
			// them up one by one if the backlog is theirs, but is in vain here, where it belongs to the oldest events.
			knownExcess := min(removed, owed)
			may := bounds{ // it reads the newest events, and all incoming rows, owed deliveries and failed ones
				sorted: 10, removed: removed + knownExcess, scanned: "incoming",
				read: []string{"event_pkey", "history_failed", "delivery_pkey", "delivery_event_id_receiver_target_digest_key"},
			}
			find := func() int {
				found, err := e.store.operations.FindByOwnIDs(t.Context(), ids, time.Time{})
				if err != nil {
					t.Fatal(err)
				}
				return len(found.Events)
			}
			find() // prepares the statement
			if c := e.step(t, ids.String(), may, 1, find); knownExcess > 0 && c.removed <= removed {
				t.Errorf("%s keeps its limit now, so remove the known failure", ids)
			}
		}
		p.run(analyzeSQL)
	}
}
