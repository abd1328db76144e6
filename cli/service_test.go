package cli

import (
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

// setupStock is setup for the ready-made command, whose registry doesn't have a name.
func setupStock(t *testing.T, receivers string) *testBundle {
	b := setup(t, receivers)
	b.registry = func() *waybill.Registry { return waybill.NewRegistry("") }
	return b
}

func (b *testBundle) wantServices(want string) {
	b.t.Helper()
	var got string
	const query = `SELECT group_concat(COALESCE(service, 'none'), ' ' ORDER BY id) FROM waybill_event`
	if err := b.openSQLite(waybill.NewRegistry("")).DB().QueryRow(query).Scan(&got); err != nil || got != want {
		b.t.Errorf("the events have the services %q, want %q: %v", got, want, err)
	}
}

func TestServiceComesFromTheFileOrTheFlag(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupStock(t, oneReceiver)
		fire := func(flags ...string) []string { return append([]string{"fire", "e", "--payload", "{}"}, flags...) }
		b.fails(1, []string{"service: shop"}, fire()...)
		b.fails(1, []string{"--service", `"My Shop"`, "lower-case"}, fire("--service", "My Shop")...)
		b.succeeds(fire("--service", "billing")...)

		b.receivers = b.file("named.yaml", "service: shop\n"+oneReceiver)
		b.succeeds(fire()...)
		b.succeeds(fire("--service", "shop")...)
		b.fails(1, []string{`"shop"`, `"billing"`, "use one name"}, fire("--service", "billing")...)

		b.receivers = b.file("mail.yaml", "service: mail\nreceivers: [{key: b, event: e, subscribe: true, exec: ['true']}]")
		b.succeeds("relay", "--once") // without receivers, fire needs a subscriber
		b.receivers = ""
		b.succeeds(fire()...)
		b.succeeds("list")
		b.wantServices("billing shop shop none")
	})
}

func TestServiceComesFromTheVariable(t *testing.T) {
	t.Setenv("WAYBILL_SERVICE", "billing")
	bubble.Test(t, func(t *testing.T) {
		b := setupStock(t, oneReceiver)
		b.succeeds("fire", "e", "--payload", "{}")
		b.wantServices("billing")
	})
}
