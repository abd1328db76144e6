//go:build system || soak

package bridge_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/soak"
)

func TestTwoHangingKeysStopNoOther(t *testing.T) {
	t.Parallel()
	for name, f := range map[string]waybill.Flow{
		"no limit":    {},
		"concurrency": {Limit: waybill.Limit{Concurrency: 5}},
		"per key":     {PerKey: waybill.Limit{Concurrency: 20}},
	} {
		for _, beside := range soak.First(1, []bool{true, false}) {
			t.Run(fmt.Sprint(name, ", beside another receiver: ", beside), func(t *testing.T) {
				onQueues(t, f, beside, func(b *tenants) {
					b.addWorker()
					for _, key := range []string{"first", "second"} {
						b.fire(60, call{key, 10 * ms})
						b.fire(60, call{key, time.Hour})
						time.Sleep(4 * time.Second)
					}
					for i := range 20 {
						b.fire(1, call{fmt.Sprint(i), 10 * ms})
					}
					time.Sleep(2 * time.Second)
					for i := range 20 {
						if len(b.waitsOf(fmt.Sprint(i))) != 1 {
							b.Fatalf("healthy key %d has not run within 2s", i)
						}
					}
				})
			})
		}
	}
}

func TestNewKeyPassesAKeyThatHasSlowedDown(t *testing.T) {
	t.Parallel()
	for _, takes := range soak.First(1, []time.Duration{500 * ms, 60 * ms}) {
		t.Run(takes.String(), func(t *testing.T) {
			onQueues(t, waybill.Flow{}, false, func(b *tenants) {
				b.addWorker()
				b.fire(800, call{"large", 2 * ms})
				b.fire(700, call{"large", takes})
				for range 8 {
					time.Sleep(250 * ms)
					b.fire(1, call{"new", 0})
				}
				time.Sleep(2 * time.Second)
				waits := b.waitsOf("new")
				if len(waits) != 8 || waits[7] > 2*time.Second {
					b.Errorf("the new key waited %v, want 8 runs within 2s each", waits)
				}
			})
		})
	}
}

func TestQuickReceiverBesideLongRuns(t *testing.T) {
	onQueues(t, waybill.Flow{}, true, func(b *tenants) {
		b.addWorker()
		for range 9 { // so that some run ends in each second
			b.fire(1, plainCall{"first", 8 * time.Second})
			time.Sleep(888 * ms)
		}
		b.fire(300, plainCall{"slow", 8 * time.Second})
		for range 10 {
			time.Sleep(1300 * ms)
			b.fire(1, call{"quick", 10 * ms})
		}
		time.Sleep(5 * time.Second)
		waits, slow := b.waitsOf("quick"), len(b.waitsOf("slow"))
		if len(waits) != 10 || waits[5] >= 2*time.Second || slow < 18 {
			b.Errorf("the quick receiver waited %v beside %d long runs; want a median below 2s, and at least 18", waits, slow)
		}
	})
}

func TestSlowKeyCostsFewMessages(t *testing.T) {
	t.Parallel()
	for _, takes := range []time.Duration{2 * time.Second, 30 * time.Second} {
		t.Run(takes.String(), func(t *testing.T) {
			onQueues(t, waybill.Flow{}, true, func(b *tenants) {
				b.addWorker()
				b.fire(300, call{"a", takes})
				time.Sleep(time.Minute - ms)
				if messages, runs := int(b.messages.Load()), len(b.waitsOf("a")); messages > 3*runs {
					b.Errorf("%d messages for %d runs, want at most 3 for each", messages, runs)
				}
			})
		})
	}
}
