package storetest

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/store"
)

// setupLanes opens the store with receivers a and b of lane mail, and c of the default one.
func (b *testBundle) setupLanes() {
	b.Helper()
	waybill.Declare[parcel](b.reg, parcelEvent)
	for _, key := range []string{"a", "b"} {
		waybill.On(b.reg, key, func(context.Context, parcel) error { return nil }, waybill.Options{Lane: "mail", Lease: runLease})
	}
	b.setup("c")
}

func (b *testBundle) pause(request store.PauseRequest) store.Pause {
	b.Helper()
	pause, err := b.Store.Pause(b.ctx, request)
	return valueOf(b, pause, err)
}

func (b *testBundle) resume(lane, receiver string, want bool) {
	b.Helper()
	ended, err := b.Store.Resume(b.ctx, lane, receiver)
	equal(b, fmt.Sprintf("resumed lane %q, receiver %q", lane, receiver), valueOf(b, ended, err), want)
}

func (b *testBundle) pauses() []store.Pause {
	b.Helper()
	pauses, err := b.Store.Pauses(b.ctx)
	return valueOf(b, pauses, err)
}

func pauseNames(pauses []store.Pause) (names []string) {
	for _, pause := range pauses {
		names = append(names, pause.Lane+"/"+pause.Receiver)
	}
	return names
}

// byWorker is what a deferral asks for, and byOperator what an operator does.
func byWorker(lane string, length time.Duration) store.PauseRequest {
	return store.PauseRequest{Lane: lane, For: length, By: workerID, Reason: "rate limit", Cause: store.Throttled}
}

func byOperator(lane string, length time.Duration) store.PauseRequest {
	return store.PauseRequest{Lane: lane, For: length, By: "ann", Reason: "maintenance", Replace: true}
}

var pauseCases = []testCase{
	{"is returned with its reason and its end", func(b *testBundle) {
		b.setup()
		equal(b, "pauses", len(b.pauses()), 0)
		long := b.pause(byOperator("post", 0))
		request := byWorker("mail", time.Minute)
		request.Receiver = "mail.receipt"
		short := b.pause(request)
		b.pause(byOperator("mail", 0))
		pauses := b.pauses()
		equal(b, "pauses", pauseNames(pauses), []string{"mail/", "mail/mail.receipt", "post/"})
		near(b, "since", short.Since, b.now())
		if left := pauses[1].Left; left <= time.Minute-tolerance || left > time.Minute {
			b.Fatalf("left: got %s of a minute", left)
		}
		pauses[1].Left, short.Left = 0, 0
		equal(b, "short pause", short, store.Pause{
			Lane: "mail", Receiver: "mail.receipt", Until: short.Since.Add(time.Minute),
			By: workerID, Reason: "rate limit", Since: short.Since, Cause: store.Throttled,
		})
		equal(b, "long pause", long, store.Pause{Lane: "post", By: "ann", Reason: "maintenance", Since: long.Since})
		equal(b, "pauses as they were returned", pauses[1:], []store.Pause{short, long})
	}},
	{"ends by the database's clock", func(b *testBundle) {
		b.setup()
		pause := b.pause(byWorker("mail", hour))
		b.SetClock(hour - time.Minute)
		equal(b, "pauses before the end", len(b.pauses()), 1)
		b.SetClock(hour + time.Minute)
		equal(b, "pauses after the end", len(b.pauses()), 0)
		b.SetClock(-hour)
		equal(b, "end, with the clock set back", b.pauses()[0].Until, pause.Until)
		b.pause(byOperator("post", 0))
		b.SetClock(100_000 * hour)
		equal(b, "pauses after eleven years", pauseNames(b.pauses()), []string{"post/"})
	}},
	{"is replaced by one that ends later", func(b *testBundle) {
		b.setup()
		first := b.pause(byWorker("mail", time.Minute))
		request := byWorker("mail", time.Second)
		request.By = "worker:2"
		kept := b.pause(request)
		equal(b, "end after a shorter request", [2]any{kept.Until, kept.By}, [2]any{first.Until, workerID})
		request.For, request.Reason = hour, "rate limit of the day"
		got := b.pause(request)
		near(b, "end after a longer request", got.Until, b.now().Add(hour))
		equal(b, "by, reason and since", [3]any{got.By, got.Reason, got.Since}, [3]any{"worker:2", "rate limit of the day", first.Since})
		b.pause(byOperator("mail", 0))
		got = b.pause(byWorker("mail", 24*hour))
		equal(b, "pause without an end", [2]any{got.Until, got.By}, [2]any{time.Time{}, "ann"})
	}},
	{"is replaced by a shorter one on request", func(b *testBundle) {
		b.setup()
		first := b.pause(byWorker("mail", 24*hour))
		for _, length := range []time.Duration{time.Minute, 0, time.Minute} {
			got := b.pause(byOperator("mail", length))
			equal(b, "by, cause and since", [3]any{got.By, got.Cause, got.Since}, [3]any{"ann", "", first.Since})
			if length == 0 {
				equal(b, "end", got.Until, time.Time{})
			} else {
				near(b, "end", got.Until, b.now().Add(length))
			}
		}
	}},
	{"does not remember one that is over", func(b *testBundle) {
		b.setup()
		b.pause(byWorker("mail", hour))
		b.SetClock(2 * hour)
		got := b.pause(byWorker("mail", time.Minute))
		near(b, "since", got.Since, b.now())
		near(b, "until", got.Until, b.now().Add(time.Minute))
	}},
	{"is ended by Resume", func(b *testBundle) {
		b.setup()
		b.pause(byOperator("mail", 0))
		request := byOperator("mail", 0)
		request.Receiver = "a"
		b.pause(request)
		b.pause(byWorker("post", hour))
		b.resume("mail", "", true)
		b.resume("mail", "", false)
		b.resume("unknown", "", false)
		equal(b, "pauses", pauseNames(b.pauses()), []string{"mail/a", "post/"})
		b.resume("mail", "a", true)
		b.SetClock(2 * hour)
		b.resume("post", "", false)
	}},
	{"accepts any text and the shortest time", func(b *testBundle) {
		b.setup()
		request := byWorker("mail", time.Nanosecond)
		request.By, request.Reason = "wor\x00ker", "\xff\xfe 日本語 'quoted' \""+strings.Repeat("ü", 5000)
		got := b.pause(request)
		equal(b, "by and reason", [2]string{got.By, got.Reason}, [2]string{stored.CleanText(request.By), stored.CleanText(request.Reason)})
		if got.Until.IsZero() {
			b.Fatal("a pause of a nanosecond has no end")
		}
		for _, wrong := range []store.PauseRequest{{}, {Lane: "mail", For: -1}} {
			_, err := b.Store.Pause(b.ctx, wrong)
			wantErr(b, fmt.Sprintf("%+v", wrong), err)
		}
	}},
	{"keeps the latest end of many requests at once", func(b *testBundle) {
		b.setup()
		var wg sync.WaitGroup
		for i, other := range []*testBundle{b, b.second(), b.second()} {
			wg.Go(func() {
				for n := range 20 {
					for _, lane := range []string{"mail", "post"} {
						if _, err := other.Store.Pause(b.ctx, byWorker(lane, time.Duration(1+(7*n+i)%20)*hour)); err != nil {
							b.Error(err)
						}
					}
				}
			})
		}
		wg.Wait()
		equal(b, "pauses", len(b.pauses()), 2)
		for _, pause := range b.pauses() {
			near(b, "until", pause.Until, b.now().Add(20*hour))
		}
	}},
	{"stops the takes of its lane, in every store", func(b *testBundle) {
		b.setupLanes()
		messages := b.claimed(1)
		b.pause(byWorker("mail", hour))
		other := b.second()
		answers, err := waybill.Take(b.ctx, other.Store, waybill.TakeRequest{Worker: workerID, Messages: messages})
		b.must(err)
		for _, answer := range answers {
			row := b.row(answer.Message.DeliveryID)
			if row.Receiver == "c" {
				equal(b, "refusal of another lane", answer.Refusal, "")
				continue
			}
			equal(b, "refusal", answer.Refusal, waybill.RefusedHere)
			equal(b, "claim and starts", [2]any{row.message(), row.Starts}, [2]any{answer.Message, 0})
		}
		b.SetClock(hour + time.Minute)
		equal(b, "rows taken after the pause", len(b.take(messages...)), 2)
	}},
	{"stops the takes of one receiver", func(b *testBundle) {
		b.setupLanes()
		messages := b.claimed(1)
		request := byOperator("mail", 0)
		request.Receiver = "a"
		b.pause(request)
		var receivers []string
		for _, d := range b.take(messages...) {
			receivers = append(receivers, d.Receiver)
		}
		equal(b, "receivers of taken rows", len(receivers), 2)
		b.resume("mail", "a", true)
		taken := b.take(messages...)
		equal(b, "rows taken afterwards", len(taken), 1)
		equal(b, "receiver", taken[0].Receiver, "a")
	}},
	{"lets runs go on and end", func(b *testBundle) {
		b.setupLanes()
		taken := b.take(b.claimed(1)...)
		b.pause(byOperator("mail", 0))
		b.pause(byOperator("default", 0))
		equal(b, "held", b.extend(taken[0].Claim(), runLease), true)
		b.record(taken[0], succeeded)
		equal(b, "released", b.release(0, taken[1].Claim()), 1)
	}},
}
