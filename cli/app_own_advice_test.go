package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/status/command"
)

func TestAdviceKeepsTheStoreAndTheNamespace(t *testing.T) {
	t.Setenv("WAYBILL_STORE", "postgres://app:secret@127.0.0.1:1/other")
	b := setup(t, "")
	b.receivers = ""
	b.succeeds("migrate", "--namespace", "shop")
	b.succeeds("fire", "order.placed", "--payload", "{}", "--namespace", "shop",
		"--receivers", b.file("one.yaml", oneReceiver))
	got := b.run("leftovers", "--namespace", "shop")
	if want := "`bridge --store YOUR_DATABASE_URL --namespace shop cancel "; !strings.Contains(got.out, want) {
		t.Errorf("got %+v, want %s", got, want)
	}
}

func TestAdviceNamesEvenTheDefaultNamespaceAsTextAndAsJSON(t *testing.T) {
	t.Parallel()
	b := setup(t, "receivers:\n- {key: bridge, event: '*', max_attempts: 1, exec: ['false']}\n")
	b.backend, b.verbatim = "local:", true
	b.succeeds("fire", "order.placed", "--payload", "{}")
	b.succeeds("relay", "--once")
	for _, line := range []string{"status", "show 1", "leftovers"} {
		for _, format := range []string{"", " --json"} {
			got := b.run(strings.Fields(line + format)...).out
			if !regexp.MustCompile(`bridge --namespace waybill --fingerprint \w+ retry `).MatchString(got) || strings.Contains(got, "bridge retry") {
				t.Errorf("%s%s printed %s", line, format, got)
			}
		}
	}
}

func TestAdviceCanNameEachCommandThatUsesAStore(t *testing.T) {
	t.Parallel()
	withoutStore := []string{"demo", "health", "simulate", "version"}
	for _, cmd := range newApp("bridge", waybill.NewRegistry("shop")).root.Commands() {
		if slices.Contains(command.Names, cmd.Name()) == slices.Contains(withoutStore, cmd.Name()) {
			t.Errorf("add %s to either command.Names or this test", cmd.Name())
		}
	}
}
