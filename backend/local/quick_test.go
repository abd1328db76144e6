package local_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
)

func TestQuickRunsGetLargerBatches(t *testing.T) {
	t.Parallel()
	for run, want := range map[time.Duration]int{time.Millisecond: 210, 10 * time.Millisecond: 60, 100 * time.Millisecond: 40} {
		synctest.Test(t, func(t *testing.T) {
			q := local.New()
			go q.Consume(t.Context(), "q", 10, func(context.Context, waybill.Message) error { time.Sleep(run); return nil })
			synctest.Wait()
			if err := q.Enqueue(t.Context(), "q", make([]waybill.Message, 10)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * run)
			if room, _ := q.Room("q"); room != want {
				t.Errorf("after runs of %s, 10 slots have room for %d messages, want %d", run, room, want)
			}
		})
	}
}
