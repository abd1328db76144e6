//go:build system || soak

package cli

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill/cli/internal/fire"
	"github.com/waybill-go/waybill/internal/test/services"
)

func fireOnBothStores(t *testing.T, test func(t *testing.T, b *testBundle)) {
	t.Parallel()
	for _, name := range []string{"SQLite", "PostgreSQL"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t, twoReceivers)
			if name == "PostgreSQL" {
				b.store = services.Postgres(t)
				b.succeeds("migrate")
			}
			test(t, b)
		})
	}
}

func TestFireLateMistakeWritesNothing(t *testing.T) {
	fireOnBothStores(t, func(t *testing.T, b *testBundle) {
		keyed := `{"name":"order.placed","payload":1,"dedupe_key":"k"}` + "\n"
		for last, want := range map[string]string{keyed: `standard input:3: dedupe key "k"`, "{": "standard input:3: the JSON object"} {
			got := b.runIn(t.Context(), &output{}, keyed+lineOfSize(max(fire.BatchBytes, fire.SpoolMemory))+last, "fire", "--file", "-")
			if got.status != 1 || !strings.Contains(got.err, want) || len(b.events()) != 0 {
				t.Errorf("fire = %+v with %d events, want %s", got, len(b.events()), want)
			}
		}
	})
}

func TestFireDeepestPayload(t *testing.T) {
	fireOnBothStores(t, func(_ *testing.T, b *testBundle) {
		deepest := strings.Repeat("[", 10_000) + strings.Repeat("]", 10_000)
		b.succeeds("fire", "order.placed", "--payload", deepest)
		b.fails(1, []string{"10,000 levels"}, "fire", "--file", b.file("deep", strings.Replace(placedLine, "1", deepest, 1)))
	})
}
