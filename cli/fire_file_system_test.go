//go:build system || soak

package cli

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill/cli/internal/fire"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// onEachStore runs a system test whose commands use each kind of database.
func onEachStore(t *testing.T, receivers string, test func(*testing.T, *testBundle, *stores.Database)) {
	t.Parallel()
	stores.EachOnWallClock(t, func(t *testing.T, db *stores.Database) {
		b := setup(t, receivers)
		b.store = db.URL()
		test(t, b, db)
	}, stores.Options{Shared: true})
}

func TestFireLateMistakeWritesNothing(t *testing.T) {
	onEachStore(t, twoReceivers, func(t *testing.T, b *testBundle, _ *stores.Database) {
		keyed := `{"name":"order.placed","payload":1,"dedupe_key":"k"}` + "\n"
		for last, want := range map[string]string{keyed: `standard input:3: dedupe key "k"`, "{": "standard input:3: unexpected EOF"} {
			got := b.runIn(t.Context(), &output{}, keyed+lineOfSize(max(fire.ChunkBytes, fire.SpoolMemory))+last, "fire", "--file", "-")
			if got.status != 1 || !strings.Contains(got.err, want) || len(b.events()) != 0 {
				t.Errorf("fire = %+v with %d events, want %s", got, len(b.events()), want)
			}
		}
	})
}

func TestFireDeepestPayload(t *testing.T) {
	onEachStore(t, twoReceivers, func(_ *testing.T, b *testBundle, _ *stores.Database) {
		deepest := strings.Repeat("[", 10_000) + strings.Repeat("]", 10_000)
		b.succeeds("fire", "order.placed", "--payload", deepest)
		b.fails(1, []string{"exceeded max depth"}, "fire", "--file", b.file("deep", strings.Replace(placedLine, "1", deepest, 1)))
	})
}
