//go:build system || soak

package recipes_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/stores"
)

func awaitQuiet(ctx context.Context, quiet time.Duration) error {
	if age := time.Since(waybill.DeliveryFrom(ctx).Event.RecordedAt); age < quiet {
		return waybill.Defer(quiet - age)
	}
	return nil
}

type CustomerChanged struct {
	Customer string
	Version  int
}

// The test uses only SQLite, because PostgreSQL does not follow the clock of synctest.
func TestDebounceRunsAfterTheLastEvent(t *testing.T) {
	t.Parallel()
	const quiet, gap, changes = 10 * time.Second, 4 * time.Second, 10
	run := func(t *testing.T, wait, delay time.Duration) (runs []string) {
		var mu sync.Mutex
		reg := waybill.NewRegistry("shop")
		waybill.Declare[CustomerChanged](reg, "customer.changed")
		byCustomer := waybill.KeyOf(func(e CustomerChanged) string { return e.Customer })
		waybill.On(reg, "search.index", func(ctx context.Context, e CustomerChanged) error {
			if err := awaitQuiet(ctx, wait); err != nil {
				return err
			}
			if age := time.Since(waybill.DeliveryFrom(ctx).Event.RecordedAt); age < wait || age > 2*quiet {
				t.Errorf("%v ran after %v", e, age)
			}
			mu.Lock()
			defer mu.Unlock()
			runs = append(runs, fmt.Sprint(e.Customer, e.Version))
			return nil
		}, waybill.Options{
			Delay: delay, Flow: &waybill.Flow{Key: byCustomer, Ordered: true, Latest: true},
			GiveUpAfter: 2 * quiet, MaxAttempts: 1, // the changes last longer, but each event has its own time
		})
		b := setup(t, stores.SQLite(t, shared), reg)
		for version := 1; version <= changes; version++ {
			must(b.store.FireAll(t.Context(), CustomerChanged{"busy", version}))
			if version == 2 {
				must(b.store.FireAll(t.Context(), CustomerChanged{"calm", 1}))
			}
			time.Sleep(gap)
		}
		time.Sleep(3 * quiet)
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(runs)
	}
	synctest.Test(t, func(t *testing.T) {
		if got, want := run(t, quiet, 0), []string{"calm1", "busy10"}; !slices.Equal(got, want) {
			t.Errorf("got the runs %v, want %v", got, want)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		if got := run(t, 0, quiet); len(got) < 4 {
			t.Errorf("control with Delay: got the runs %v, want some while the changes go on", got)
		}
	})
}
