//go:build soak

package load

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill/bench/internal/system"
)

func TestRepeatedTaskDoesNotHideLostOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, began := newLedger(), time.Now()
		l.commit(1, began)
		l.commit(2, began)
		time.Sleep(time.Second)
		for _, id := range []int{1, 1, 3} {
			l.receive(system.Order{ID: id}.JSON())
		}
		l.commit(3, began) // after its task has arrived
		if _, _, err := l.await(t.Context()); err == nil || !strings.HasPrefix(err.Error(), "1 tasks are lost") {
			t.Fatalf("got %v, want one lost task", err)
		}
		l.receive(system.Order{ID: 2}.JSON())
		want := []time.Duration{time.Second, time.Second, time.Since(began)}
		if latencies, _, err := l.await(t.Context()); err != nil || !slices.Equal(latencies, want) {
			t.Errorf("got the latencies %v and %v, want %v", latencies, err, want)
		}
	})
}
