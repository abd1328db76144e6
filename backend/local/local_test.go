package local_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestQueue(t *testing.T) {
	bubble.Suite(t)
	backendtest.Run(t, func(*testing.T, backendtest.Setup) backendtest.Harness {
		return backendtest.Harness{Backend: local.New(), Drains: true}
	})
}

// While runs are short, messages wait for each slot. None waits behind long runs.
func TestDepthAndRoom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		queue := local.New()
		run := 50 * time.Millisecond
		stop := backendtest.Consume(t, queue, "mail", 3, func(context.Context, waybill.Message) error {
			time.Sleep(run)
			return nil
		})
		want := func(ready, running, room int) {
			t.Helper()
			synctest.Wait()
			depth, err := queue.Depth(t.Context(), "mail")
			n, _ := queue.Room("mail")
			if err != nil || *depth.Ready != ready || *depth.Running != running || n != room {
				t.Errorf("%d messages wait, %d slots are in use, and there is room for %d; want %d, %d and %d",
					*depth.Ready, *depth.Running, n, ready, running, room)
			}
		}
		enqueue := func(n int) {
			t.Helper()
			if err := queue.Enqueue(t.Context(), "mail", make([]waybill.Message, n)); err != nil {
				t.Error(err)
			}
		}
		want(0, 0, 3)
		enqueue(1)
		time.Sleep(run)
		want(0, 0, 12)
		run = time.Second / 2
		enqueue(1)
		time.Sleep(run)
		want(0, 0, 12)
		run = time.Minute
		enqueue(5)
		want(2, 3, 7)
		time.Sleep(time.Second)
		want(2, 3, 0)
		_, more := queue.Room("mail")
		<-more
		time.Sleep(run)
		want(0, 0, 3)
		if err := stop(); err != nil {
			t.Error(err)
		}
		want(0, 0, 0)
	})
}

// The room can shrink while a relay claims rows.
func TestEnqueueAcceptsWhatRoomPromised(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		queue := local.New()
		stop := backendtest.Consume(t, queue, "mail", 3, func(_ context.Context, message waybill.Message) error {
			time.Sleep(time.Duration(message.DeliveryID) * time.Millisecond)
			return nil
		})
		synctest.Wait()
		if err := queue.Enqueue(t.Context(), "mail", []waybill.Message{{DeliveryID: 50}, {DeliveryID: 2000}}); err != nil {
			t.Error(err)
		}
		time.Sleep(60 * time.Millisecond)
		promised, _ := queue.Room("mail")
		time.Sleep(3 * time.Second)
		if err := queue.Enqueue(t.Context(), "mail", make([]waybill.Message, promised)); err != nil || promised != 11 {
			t.Errorf("enqueue %d messages: %v; want 11 accepted", promised, err)
		}
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}

// A worker whose runs hang releases each row at once. Its free slot must not get all messages.
func TestSlotsThatHaveWaitedLongerComeFirst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		queue := local.New()
		var healthy atomic.Int64
		backendtest.Consume(t, queue, "mail", 1, func(context.Context, waybill.Message) error { return nil })
		synctest.Wait()
		backendtest.Consume(t, queue, "mail", 9, func(context.Context, waybill.Message) error {
			healthy.Add(1)
			time.Sleep(time.Millisecond)
			return nil
		})
		for range 100 {
			synctest.Wait()
			if err := queue.Enqueue(t.Context(), "mail", make([]waybill.Message, 10)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		if healthy.Load() != 900 {
			t.Errorf("9 of 10 idle slots got %d of 1000 messages, want 900", healthy.Load())
		}
	})
}
