package cli

import (
	"strings"
	"testing"
)

func TestAdviceKeepsTheStoreAndTheNamespace(t *testing.T) {
	t.Setenv("WAYBILL_STORE", "postgres://app:secret@127.0.0.1:1/other")
	b := setup(t, "")
	b.receivers = ""
	b.succeeds("fire", "order.placed", "--payload", "{}", "--namespace", "shop",
		"--receivers", b.file("one.yaml", oneReceiver))
	got := b.run("leftovers", "--namespace", "shop")
	if want := "`bridge --store YOUR_DATABASE_URL --namespace shop cancel "; !strings.Contains(got.out, want) {
		t.Errorf("got %+v, want %s", got, want)
	}
}
