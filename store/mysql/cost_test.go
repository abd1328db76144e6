package mysql

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/batches"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

func TestStepsReadNoScheduledOrSettledRows(t *testing.T) {
	t.Parallel()
	bubble.Test(t, testRowsRead)
}

func testRowsRead(t *testing.T) {
	m := newMeter(t)
	// The statistics stay those of empty tables.
	for _, table := range []table{events, deliveries, history} {
		m.exec(`ALTER TABLE ` + table.name + ` STATS_AUTO_RECALC = 0; ANALYZE TABLE ` + table.name)
	}
	m.fill(1)
	few := m.deliver()
	m.fill(40)
	for step, read := range m.deliver() {
		if read > few[step] || read == 0 {
			t.Errorf("%s read %d rows of large tables, and %d of small ones", step, read, few[step])
		}
	}
}

// meter counts the rows that a store reads. The store has only one connection, so a session's counters have them all.
type meter struct {
	t  *testing.T
	db *database
}

var meteredReceivers = []string{"mail", "ship"}

func newMeter(t *testing.T) meter {
	reg := waybill.NewRegistry("shop")
	for _, key := range meteredReceivers {
		reg.Add(waybill.Receiver{Key: key, Event: "order", Run: func(context.Context, *waybill.Delivery) error { return nil }})
	}
	st, err := Open(t.Context(), services.MigratedMySQL(t, "waybill"), reg, Options{Configure: services.MySQLDialer(t)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { st.Close() })
	st.db.pools.steps.SetMaxOpenConns(1)
	m := meter{t, st.db}
	m.exec(`SET optimizer_switch = 'index_condition_pushdown=off'`) // the counters omit the rows that InnoDB filters
	return m
}

func (m meter) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m meter) exec(text string) {
	m.t.Helper()
	_, err := m.db.pools.steps.ExecContext(m.t.Context(), text)
	m.must(err)
}

// fill adds n × n events, each with a scheduled and a settled delivery.
func (m meter) fill(n int) {
	m.exec(fmt.Sprintf(`
		INSERT INTO waybill_event (uid, name, version, recorded_at, correlation_id)
		WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d)
		SELECT UUID(), 'old', 1, 0, '' FROM n AS a, n AS b;
		INSERT INTO waybill_delivery (event_id, receiver, target, max_attempts, available_at, due_at)
		SELECT id, 'mail', '', 1, %[2]d, %[2]d FROM waybill_event WHERE name = 'old';
		INSERT INTO waybill_history (delivery_id, event_id, receiver, target, outcome, attempts, starts, max_attempts,
		       due_at, claimed_by, ended_at)
		SELECT -id, id, 'mail', '', 'succeeded', 1, 1, 1, 0, '', 0 FROM waybill_event WHERE name = 'old'`,
		n, time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro()))
}

// rowsRead includes some rows that SHOW reads.
func (m meter) rowsRead() (sum int) {
	counters, err := m.db.pools.steps.QueryContext(m.t.Context(), `SHOW SESSION STATUS LIKE 'Handler_read%'`)
	m.must(err)
	defer counters.Close()
	for counters.Next() {
		var n int
		m.must(counters.Scan(new(string), &n))
		sum += n
	}
	m.must(counters.Err())
	return sum
}

// deliver delivers 10 rows, and returns how many rows each step has read.
func (m meter) deliver() map[string]int {
	ctx, read := m.t.Context(), map[string]int{}
	count := func(step string, f func() error) {
		start, before := m.rowsRead(), m.rowsRead()
		m.must(f())
		read[step] = m.rowsRead() - before - (before - start)
	}
	var messages []waybill.Message
	claim := func(request store.ClaimRequest) func() error {
		request.Relay, request.Receivers, request.Limit, request.Lease = "relay", meteredReceivers, 100, time.Hour
		return func() error {
			claimed, err := m.db.Claim(ctx, request)
			messages = append(messages, column(claimed, func(c store.Claimed) waybill.Message { return c.Message })...)
			return err
		}
	}
	count("a claim without due rows", claim(store.ClaimRequest{}))
	_, err := m.db.FireAll(ctx, slices.Repeat([]any{waybill.Event{Name: "order", Payload: []byte("{}")}}, 5)...)
	m.must(err)
	count("the watch", func() error { _, err := m.db.look(ctx); return err })
	count("a claim", claim(store.ClaimRequest{}))
	count("the search for expired leases", claim(store.ClaimRequest{Expired: true}))
	count("the search for lost messages", claim(store.ClaimRequest{Lost: true, Silent: time.Hour}))
	count("a poll", func() error { _, _, err := m.db.Poll(ctx, []string{waybill.DefaultLane}); return err })
	var taken []*waybill.Delivery
	count("a take", func() (err error) {
		taken, err = m.db.Take(ctx, waybill.TakeRequest{Worker: "worker", Messages: messages})
		return err
	})
	if len(taken) != 10 {
		m.t.Fatalf("took %d rows, want 10", len(taken))
	}
	acks := column(taken, func(d *waybill.Delivery) store.Ack { return store.Ack{Message: d.Claim(), Status: waybill.Succeeded} })
	ack := func() error { _, err := m.db.Ack(ctx, acks); return err }
	count("an ack", ack)
	count("a repeated ack", ack)
	return read
}

func TestALookAtABatchReadsOneMember(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		m := newMeter(t)
		m.fill(40)
		m.exec(`INSERT INTO waybill_batch (name, created_at) VALUES ('a', 1), ('b', 1);
			INSERT INTO waybill_batch_member (batch_id, event_id) SELECT 1 + id % 2, id FROM waybill_event`)
		ender := batches.NewEnder(m.db.store(), slog.New(slog.DiscardHandler))
		for _, look := range []string{"first", "second"} {
			start, before := m.rowsRead(), m.rowsRead()
			m.must(ender.Look(t.Context()))
			if read := m.rowsRead() - before - (before - start); read > 50 || read == 0 {
				t.Errorf("the %s look at 1,600 members read %d rows", look, read)
			}
		}
	})
}

func TestAClaimReadsOnlyTheFirstRowsOfOrderedKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		m := newMeter(t)
		const keys, perKey = 20, 100
		ordered := &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(key int) string { return fmt.Sprint(key) })}
		waybill.Declare[int](m.db.registry, "posting")
		waybill.On(m.db.registry, "ledger", func(context.Context, int) error { return nil }, waybill.Options{Flow: ordered})
		request := store.ClaimRequest{Relay: "relay", Receivers: []string{"ledger"}, Limit: 100, Lease: time.Hour}
		for range 2 { // these declare the order
			_, err := m.db.Claim(t.Context(), request)
			m.must(err)
		}
		var postings []any
		for i := range keys * perKey {
			postings = append(postings, i%keys)
		}
		_, err := m.db.FireAll(t.Context(), postings...)
		m.must(err)
		time.Sleep(time.Second)
		start, before := m.rowsRead(), m.rowsRead()
		claimed, err := m.db.Claim(t.Context(), request)
		m.must(err)
		if read := m.rowsRead() - before - (before - start); len(claimed) != keys || read >= keys*perKey {
			t.Errorf("a claim of %d rows has read %d", len(claimed), read)
		}
	})
}
