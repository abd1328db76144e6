package amqp

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/memstore"
)

func TestOnlyABusyOutboxGathers(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		length, gap time.Duration
		groups      []int
		want        []time.Duration
	}{
		"lone messages":           {80 * ms, 50 * ms, []int{1, 1, 1, 1}, []time.Duration{0, 0, 0, 0}},
		"a steady load":           {80 * ms, 10 * ms, []int{1, 1, 1, 8, 8}, []time.Duration{0, 0, 80 * ms, 80 * ms, 80 * ms}},
		"a load that ends":        {80 * ms, 0, []int{8, 1, 1}, []time.Duration{80 * ms, 0, 0}},
		"a longer time":           {300 * ms, 50 * ms, []int{1, 1, 1}, []time.Duration{0, 0, 300 * ms}},
		"gathering is turned off": {-1, 0, []int{8, 8}, []time.Duration{0, 0}},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := gathering{length: c.length}
			var waits []time.Duration
			for _, messages := range c.groups {
				wait := g.GatherFor(messages)
				waits = append(waits, wait)
				time.Sleep(max(wait, c.gap))
			}
			if !slices.Equal(waits, c.want) {
				t.Errorf("%s: the waits are %v, want %v", name, waits, c.want)
			}
		})
	}
}

// In a conversation, each message is only published after the previous one has arrived.
func TestAConversationRarelyWaitsForAGathering(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g, began := gathering{length: defaultGathering}, time.Now()
		var waited time.Duration
		for range 1000 {
			wait := g.GatherFor(1)
			waited += wait
			time.Sleep(wait + 4*time.Millisecond)
		}
		if all := time.Since(began); waited > all/10 || waited <= defaultGathering {
			t.Errorf("it gathered for %s out of %s, want only an occasional try", waited, all)
		}
		if g.GatherFor(2) == 0 {
			t.Error("it doesn't gather again when messages arrive side by side")
		}
	})
}

func TestALongGatheringIsRefused(t *testing.T) {
	t.Parallel()
	_, err := NewOutbox(memstore.New(t, waybill.NewRegistry("shop")), "amqp://localhost", OutboxOptions{GatherFor: time.Minute})
	if err == nil || !strings.Contains(err.Error(), "GatherFor is 1m0s: use at most 1s") {
		t.Errorf("got %v", err)
	}
}
