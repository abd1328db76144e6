//go:build system || soak

package upgrade_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/store"
)

// recordingsOf returns the names under which load finds the recordings of a kind of database.
func recordingsOf(t *testing.T, kind string) (names []string) {
	paths, _ := filepath.Glob("testdata/format*/" + kind + ".sql")
	if paths == nil {
		t.Fatalf("there are no recordings of %s: add them with testdata/record.sh", kind)
	}
	for _, path := range paths {
		names = append(names, strings.TrimPrefix(filepath.Base(filepath.Dir(path)), "format"))
	}
	return names
}

func (b *testBundle) inspect() schema.State {
	b.Helper()
	state, err := wire.Inspect(b.Context(), b.options)
	b.must(err)
	return state
}

// The newest format is exempt, because you can only record it once it is in a commit.
func TestEachOlderFormatHasARecording(t *testing.T) {
	onTheWallClock(t, func(b *testBundle) {
		var recorded []int
		for _, name := range recordingsOf(b.T, b.kind) {
			b.Run(name, func(t *testing.T) { recorded = append(recorded, setup(t, b.kind).load(name).inspect().Format) })
		}
		first, newest := schema.Oldest, b.inspect().Newest
		if slices.Contains(olderStores, b.kind) {
			first = 1
		}
		for format := first; format < newest; format++ {
			if !slices.Contains(recorded, format) {
				b.Errorf("format %d has no recording: add one with testdata/record.sh", format)
			}
		}
	})
}

// Each column of each recorded table has to keep its values, and every unfinished delivery of the order that all
// recordings share has to run. Other tests continue the work that only some of the recordings have.
func TestRecordingsMigrateWithEveryRow(t *testing.T) {
	t.Parallel()
	for _, kind := range stores.Kinds() {
		for _, name := range recordingsOf(t, kind.Name) {
			if name == "1" { // its rows move to other tables, so TestFormat1 compares them
				continue
			}
			t.Run(kind.Name+" "+name, func(t *testing.T) {
				t.Parallel()
				onStore(t, kind.Name, func(b *testBundle) {
					columns := b.load(name).columns()
					want, isOlder := b.rowsOf(columns), !b.inspect().Current()
					b.equal("changes of two migrations", []bool{b.migrate(), b.migrate()}, []bool{isOlder, false})
					b.equal("rows", b.rowsOf(columns), want)
					b.expectNewDefinitions()
					b.finishTheOrder(b.works(), "paused", "failed 1")
					b.equal("attempts before and after the migration, and their idempotency keys",
						b.rows("SELECT count(*), count(DISTINCT answer) FROM new.history WHERE receiver = 'retrying'"), []string{"2|1"})
				})
			})
		}
	}
}

// finishTheOrder delivers the rows that works has left because they are paused, failed, or due in a century.
func (b *testBundle) finishTheOrder(st store.Store, pausedReceiver string, retried ...string) {
	b.Helper()
	_, err := st.Retry(b.Context(), store.Filter{Events: []int64{1}})
	b.must(err)
	_, err = st.Resume(b.Context(), "mail", pausedReceiver)
	b.must(err)
	b.deliver(st, append(retried, "paused 1")...)

	setClock(st, time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC))
	b.deliver(st, "backoff 2", "delayed 1", "scheduled 1")
	b.equal("unfinished deliveries", b.query("SELECT receiver FROM new.delivery WHERE event_id = 1"), []string(nil))
}
