//go:build system || soak

package cli

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/cli/internal/fire"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store/postgres"
)

func TestFireManyFromStandardInput(t *testing.T) {
	onEachStore(t, twoReceivers, func(t *testing.T, b *testBundle, _ *stores.Database) {
		var text strings.Builder
		for i := range 1203 { // more than two chunks
			fmt.Fprintf(&text, `{"name":"order.placed","payload":%d}`+"\n", i)
		}
		got := b.runIn(t.Context(), &output{}, text.String(), "fire", "--file", "-")
		if got.status != 0 || got.out != "fired 1203 events, 2406 deliveries\n" {
			t.Fatalf("fire = %+v", got)
		}
		for i, event := range b.events() {
			if string(event.Payload) != fmt.Sprint(i) {
				t.Fatalf("event %d has payload %s", i, event.Payload)
			}
		}
	})
}

// The file has its keys in descending order, and more of them than one batch.
func TestFireFileLocksKeysSortedAsText(t *testing.T) {
	t.Parallel()
	b, ctx := setup(t, orderedReceiver), t.Context()
	b.store = services.Postgres(t)
	b.succeeds("migrate")
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var lines strings.Builder
	for n := fire.ChunkEvents + 100; n >= 0; n-- {
		fmt.Fprintf(&lines, `{"name":"order.paid","payload":{"customer":"c%04d"}}`+"\n", n)
	}
	reg := waybill.NewRegistry("shop")
	type paid struct{ Customer string }
	waybill.Declare[paid](reg, "order.paid")
	waybill.On(reg, "crm", func(context.Context, paid) error { return nil },
		waybill.Options{Flow: &waybill.Flow{Key: waybill.KeyOf(func(p paid) string { return p.Customer }), Ordered: true}})
	pool, err := pgxpool.New(ctx, b.store)
	check(err)
	defer pool.Close()
	st, err := postgres.Open(ctx, pool, reg)
	check(err)
	tx, err := pool.Begin(ctx)
	check(err)
	defer tx.Rollback(ctx)
	_, err = st.Fire(ctx, tx, paid{"c0000"})
	check(err)

	fired := make(chan result, 1)
	go func() { fired <- b.runIn(ctx, &output{}, lines.String(), "fire", "--file", "-") }()
	poll.Until(t, "the command waits for the first key", func() (waits bool) {
		const text = `SELECT count(*) = 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'`
		return pool.QueryRow(ctx, text).Scan(&waits) == nil && waits
	})
	_, err = st.Fire(ctx, tx, paid{"c0600"})
	check(err)
	check(tx.Commit(ctx))
	if got := <-fired; got.out != "fired 601 events, 601 deliveries\n" {
		t.Errorf("the command ended with %+v", got)
	}
}
