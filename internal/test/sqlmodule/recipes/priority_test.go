//go:build system || soak

package recipes_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/stores"
)

type Export struct{ Class string } // "urgent" or "bulk"

var byClass = &waybill.Flow{Key: waybill.KeyOf(func(e Export) string { return e.Class })}

// The test uses only SQLite, because PostgreSQL does not follow the clock of synctest.
func TestUrgentClassOvertakesTheBacklog(t *testing.T) {
	t.Parallel()
	const each = 150
	// run returns the classes in the order of their starts. The urgent exports are fired when bulk ones run.
	run := func(t *testing.T, flow *waybill.Flow) (started []string) {
		var mu sync.Mutex
		reg := waybill.NewRegistry("shop")
		waybill.Declare[Export](reg, "export.requested")
		waybill.On(reg, "export.run", func(_ context.Context, e Export) error {
			mu.Lock()
			started = append(started, e.Class)
			mu.Unlock()
			time.Sleep(100 * time.Millisecond)
			return nil
		}, waybill.Options{Flow: flow})
		b := setup(t, stores.SQLite(t, shared), reg)
		for _, class := range []string{"bulk", "urgent"} {
			must(b.store.FireAll(t.Context(), slices.Repeat([]any{Export{class}}, each)...))
			time.Sleep(100 * time.Millisecond)
		}
		time.Sleep(10 * time.Second)
		mu.Lock()
		defer mu.Unlock()
		if len(started) != 2*each {
			t.Fatalf("%d runs, want %d", len(started), 2*each)
		}
		return slices.Clone(started)
	}
	synctest.Test(t, func(t *testing.T) {
		started := run(t, byClass)
		first := slices.Index(started, "urgent")
		if first > each/2 {
			t.Fatalf("the first urgent export waited for %d bulk ones, want at most %d", first, each/2)
		}
		later := started[first+each/2 : first+each]
		if !slices.Contains(later, "bulk") || !slices.Contains(later, "urgent") {
			t.Errorf("got %v, want both classes to advance", later)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		if first := slices.Index(run(t, nil), "urgent"); first < each*3/4 {
			t.Errorf("control without a key: the first urgent export waited for only %d bulk ones", first)
		}
	})
}
