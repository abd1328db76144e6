package storetest

import (
	"context"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// batching is a store with the optional methods for several lanes and processes.
type batching interface {
	Lanes(ctx context.Context, names []string) (map[string]store.Lane, error)
	Heartbeats(ctx context.Context, processes []store.Process) error
}

// hints returns the lane with its optional fields.
func (b *testBundle) hints(name string) store.Lane {
	b.Helper()
	lane, err := Lane(b.ctx, b.Store, name)
	return valueOf(b, lane, err)
}

var laneCases = []testCase{
	{"shows the newest message that a worker runs", func(b *testBundle) {
		b.setup("a")
		equal(b, "lane without rows", b.lane("default"), store.Lane{})
		var messages []waybill.Message
		for i := range 4 {
			b.SetClock(time.Duration(i) * 10 * time.Second)
			messages = append(messages, b.claimed(1)...)
		}
		equal(b, "lane with queued rows", b.lane("default"), store.Lane{})
		b.SetClock(40 * time.Second)
		newest := b.take(messages[2])[0]
		b.SetClock(50 * time.Second)
		b.take(messages[1])
		want := store.Lane{EnqueuedAt: b.row(messages[2].DeliveryID).EnqueuedAt, TakenAt: b.row(messages[1].DeliveryID).TakenAt}
		equal(b, "lane with two running rows", b.lane("default"), want)
		b.record(newest, store.Ack{Status: waybill.Succeeded})
		want.EnqueuedAt = b.row(messages[1].DeliveryID).EnqueuedAt
		equal(b, "lane with one running row", b.lane("default"), want)
	}},
	{"shows that a lease expired in the queue", func(b *testBundle) {
		b.setup("a")
		messages := b.claimed(2)
		b.take(messages[0])
		equal(b, "expired, before", b.lane("default").Expired, false)
		b.SetClock(hour)
		equal(b, "expired, after", b.lane("default").Expired, true)
		b.release(0, messages[1])
		equal(b, "expired, with a taken and a released row", b.lane("default").Expired, false)
	}},
	{"shows the rows and the pauses of one lane", func(b *testBundle) {
		b.setupLanes()
		b.take(b.claimed(1)...) // a and b of lane mail, c of the default lane
		b.pause(store.PauseRequest{Lane: "mail", Receiver: "b"})
		b.pause(store.PauseRequest{Lane: "post"})
		mail, post := b.lane("mail"), b.lane("post")
		equal(b, "lane mail runs a row", !mail.TakenAt.IsZero(), true)
		equal(b, "lane post runs a row", !post.TakenAt.IsZero(), false)
		equal(b, "pauses of mail", pauseNames(mail.Pauses), []string{"mail/b"})
		equal(b, "pauses of post", pauseNames(post.Pauses), []string{"post/"})
	}},
	{"shows when claims would find nothing, or leaves that out", func(b *testBundle) {
		b.setup("a")
		offered := b.hints("default").NoneExpired
		messages := b.claimed(3)
		b.take(messages[0])
		b.release(10*time.Minute, messages[1])
		lane := b.hints("default")
		equal(b, "due in ten minutes", lane.DueIn > 9*time.Minute && lane.DueIn <= 10*time.Minute, offered)
		equal(b, "one row is queued", lane.Queued == 1, offered)
		equal(b, "none expired", lane.NoneExpired, offered)
		b.release(0, messages[2])
		equal(b, "due in, after a release", b.hints("default").DueIn, 0)
		b.SetClock(hour)
		equal(b, "none expired, after the lease of a run", b.hints("default").NoneExpired, false)
	}},
	{"names the receivers without waiting rows, or leaves that out", func(b *testBundle) {
		b.setup("a")
		offered := b.hints("default").Idle
		messages := b.claimed(3)
		equal(b, "idle with queued rows", len(b.hints("default").Idle), 0)
		running := b.take(messages[:2]...)
		b.release(10*time.Minute, messages[2])
		equal(b, "idle with running and delayed rows", b.hints("default").Idle, offered)
		b.release(0, running[0].Claim())
		equal(b, "idle with a due row", len(b.hints("default").Idle), 0)
	}},
	{"reads several lanes and writes several heartbeats, if it can", func(b *testBundle) {
		b.setupLanes()
		st, can := b.Store.(batching)
		if !can {
			return
		}
		b.take(b.claimed(1)...)
		b.pause(store.PauseRequest{Lane: "post"})
		lanes, err := st.Lanes(b.ctx, []string{"mail", "post"})
		equal(b, "lanes", valueOf(b, lanes, err), map[string]store.Lane{"mail": b.hints("mail"), "post": b.hints("post")})
		for stopped, want := range map[bool]int{false: 2, true: 1} {
			err = st.Heartbeats(b.ctx, []store.Process{{ID: "a", Kind: "relay"}, {ID: "b", Kind: "worker", Stopped: stopped}})
			equal(b, "error", err, nil)
			processes, err := b.Store.Processes(b.ctx)
			equal(b, "processes", len(valueOf(b, processes, err)), want)
		}
	}},
}

// lane returns the lane without its optional fields.
func (b *testBundle) lane(name string) store.Lane {
	b.Helper()
	lane := b.hints(name)
	lane.NoneExpired, lane.DueIn, lane.Queued, lane.FirstQueued, lane.Idle = false, 0, 0, time.Time{}, nil
	return lane
}

// Lane returns the state of one lane.
func Lane(ctx context.Context, st store.Store, name string) (store.Lane, error) {
	lanes, err := st.Lanes(ctx, []string{name})
	return lanes[name], err
}
