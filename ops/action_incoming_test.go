package ops_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// producer inserts rows as a program without Go does.
type producer struct{ *storeBundle }

func withProducers(t *testing.T, test func(p *producer)) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) { test(&producer{setupStore(t, db)}) })
}

// insert inserts n rows, which have failed unless failure is empty.
func (p *producer) insert(n int, failure string) {
	p.Helper()
	failed := "NULL, NULL"
	if failure != "" {
		failed = "'" + failure + "', " + p.db.Time(time.Now().Add(time.Hour))
	}
	row := `, ('order.placed', '{"id": 7}', ` + p.db.Time(time.Now()) + ", " + failed + ")"
	p.db.Exec("INSERT INTO #incoming (name, payload, inserted_at, error, retry_at) VALUES" + strings.Repeat(row, n)[1:])
}

func (p *producer) rows(filter ops.IncomingFilter) (ids []int64, next int64) {
	p.Helper()
	page, next, err := ops.ListIncoming(p.Context(), p, filter, false)
	p.must(err)
	for _, row := range page {
		ids = append(ids, row.ID)
		equal(p, "payload", row.Payload, "")
	}
	return ids, next
}

func (p *producer) deletes(want int, filter ops.IncomingFilter, action ops.Action) {
	p.Helper()
	n, err := ops.DeleteIncoming(p.Context(), p, filter, action)
	p.must(err)
	equal(p, "deleted", n, want)
}

func TestListAndRetryIncoming(t *testing.T) {
	withProducers(t, func(p *producer) {
		p.insert(1, "")
		p.insert(3, "no tenant")
		ids, next := p.rows(ops.IncomingFilter{Failed: true, Limit: 2})
		equal(p, "first page", ids, []int64{2, 3})
		ids, next = p.rows(ops.IncomingFilter{Failed: true, Limit: 2, After: next})
		equal(p, "last page and next", append(ids, next), []int64{4, 0})

		n, err := ops.RetryIncoming(p.Context(), p, ops.IncomingFilter{IDs: []int64{1, 3, 9}}, byAnn)
		wantError(p, err, "there is no incoming row 9")
		equal(p, "retried alongside a waiting and an unknown row", n, 1)
		page, _, err := ops.ListIncoming(p.Context(), p, ops.IncomingFilter{IDs: []int64{3, 4}}, true)
		p.must(err)
		now, err := p.Now(p.Context())
		p.must(err)
		equal(p, "rows that wait", []bool{page[0].RetryAt.After(now), page[1].RetryAt.After(now)}, []bool{false, true})
		equal(p, "payload", page[0].Payload, `{"id": 7}`)
	})
}

func TestDeleteIncomingTakesOnlyWhatWasSelected(t *testing.T) {
	withProducers(t, func(p *producer) {
		p.insert(2, "")
		p.insert(1005, "no tenant") // two chunks
		for _, everything := range []ops.IncomingFilter{{}, {Limit: 5}, {IDs: []int64{}}} {
			_, err := ops.DeleteIncoming(p.Context(), p, everything, byAnn)
			wantError(p, err, "no incoming row is selected")
		}
		failed := ops.IncomingFilter{Failed: true}
		announced := byAnn
		announced.Set, announced.DryRun = new(ops.Set), true
		p.deletes(1005, failed, announced)
		p.insert(2, "fails after the question")
		announced.DryRun = false
		p.deletes(1005, failed, announced)
		p.deletes(1, ops.IncomingFilter{Failed: true, Limit: 1}, byAnn)
		p.deletes(1, ops.IncomingFilter{IDs: []int64{2}}, byAnn)
		left, _ := p.rows(ops.IncomingFilter{})
		equal(p, "rows", left, []int64{1, 1009})

		search := store.Search{Path: []string{"action"}, Value: "delete_incoming"}
		records, err := ops.FindEvents(p.Context(), p, search, false)
		p.must(err)
		equal(p, "records", len(records), 4)
		equal(p, "last record", string(records[0].Payload),
			`{"action":"delete_incoming","by":"ann@host","reason":"the CRM is back","filter":{"ids":[2]},"events":1}`)
	})
}

// problemsOf returns the kind, the text and the command of each problem.
func problemsOf(t *testing.T, st store.Store) (all []string) {
	t.Helper()
	report, err := ops.Status(t.Context(), st, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range report.Problems {
		all = append(all, p.Kind+": "+p.Text+" $ "+p.Fix)
	}
	return all
}

func TestStatusSaysWhyIncomingRowsWait(t *testing.T) {
	t.Parallel()
	const waits = "incoming_late: 2 incoming rows are waiting to be fired, the oldest since 00:00:00\n"
	for name, c := range map[string]struct {
		relay *store.QueueState
		want  string
	}{
		"no relay": {nil, "There is no running relay that can fire them.\nStart one: $ bridge --namespace waybill relay --all-lanes"},
		"outbox": {&store.QueueState{Receivers: []string{stored.RabbitMQOutbox}},
			"There is no running relay that can fire them.\nStart one: $ bridge --namespace waybill relay --all-lanes"},
		"relay": {&store.QueueState{Incoming: true}, "The relays either can't keep up or can't fire these rows.\n" +
			"Nothing is lost. Check the relays' logs for details. To list the rows: $ bridge --namespace waybill incoming"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				p := &producer{setupStore(t, stores.SQLite(t))}
				p.insert(2, "")
				time.Sleep(59 * time.Second)
				if c.relay != nil {
					p.must(p.Heartbeat(t.Context(), store.Process{ID: "host:1:aa", Kind: "relay", Queue: c.relay}))
				}
				equal(t, "problems in the first minute", problemsOf(t, p), []string(nil))
				time.Sleep(time.Second)
				equal(t, "problems", problemsOf(t, p), []string{waits + c.want})
			})
		})
	}
}
