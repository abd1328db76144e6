package amqp

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/gate"
)

// OneSlot is a worker whose only slot can go to another lane.
type OneSlot chan struct{}

func (w OneSlot) Lose()         { close(w) }
func (OneSlot) NeedsLine() bool { return false }

func (w OneSlot) Changed() <-chan struct{} {
	select {
	case <-w:
		return nil
	default:
		return w
	}
}

func (w OneSlot) Room(held int) (int, bool) {
	select {
	case <-w:
		return 0, false
	default:
		return 1 - held, false
	}
}

func TestMessageThatCrossesACancelIsHandled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		broker, worker := new(peer), make(OneSlot)
		var delivery []byte
		broker.alter = func(method uint32, answer []byte) ([]byte, time.Duration) {
			switch method {
			case methodConsume: // the queue is empty until the cancel
				_, rest, _ := bytes.Cut(answer, []byte{0xCE})
				answer, delivery = answer[:len(answer)-len(rest)], rest
			case methodCancel:
				answer, delivery = slices.Concat(delivery, answer), nil
			}
			return answer, 0
		}
		b := broker.open(t, "amqp")
		var handled atomic.Int64
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		running.Go(func() {
			_ = b.Consume(gate.With(t.Context(), worker), "mail", 2, func(context.Context, waybill.Message) error {
				handled.Add(1)
				time.Sleep(time.Second)
				return nil
			})
		})
		time.Sleep(time.Second)
		worker.Lose()
		time.Sleep(2 * time.Second)
		if n, acks, subscriptions := handled.Load(), broker.count(methodAck), broker.count(methodConsume); n != 1 || acks != 1 || subscriptions != 1 {
			t.Errorf("%d messages were handled and %d acknowledged, with %d subscriptions; want 1 each", n, acks, subscriptions)
		}
	})
}
