//go:build system || soak

package main

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/soak"
)

const keys = 200

// numbered returns the nth message. Neither its key nor its value is valid text.
func numbered(n int) Message {
	return Message{*topic, []byte{0, 0xff, byte(n % keys)}, binary.BigEndian.AppendUint64(nil, uint64(n))}
}

func eachClient(t *testing.T, test func(b *testBundle, client string)) {
	t.Parallel()
	for _, client := range clients {
		t.Run(client, func(t *testing.T) {
			t.Parallel()
			test(setup(t), client)
		})
	}
}

// Two replicas move the old table's rows, and publish 50 new messages a second. They are killed before, during and
// after an outage of the broker.
func TestKillsAndAnOutage(t *testing.T) {
	outage, killsAround := soak.Size(8*time.Second, 3*time.Minute), soak.Size(1, 4)
	eachClient(t, func(b *testBundle, client string) {
		fired := 0
		for ; fired < 1200; fired++ {
			m := numbered(fired)
			b.exec(`INSERT INTO outbox (topic, key, value) VALUES ($1, $2, $3)`, m.Topic, m.Key, m.Value)
		}
		replicas, kills := []*process.Process{b.start(client), b.start(client)}, 0
		kill := func(times int, gap time.Duration) {
			for range times {
				time.Sleep(gap)
				replicas[kills%2].Kill()
				replicas[kills%2] = b.start(client)
				kills++
			}
			time.Sleep(gap)
		}
		poll.Until(b, "the move", func() bool { return b.count(`outbox`) == 0 })
		firing, stop := context.WithCancel(b.Context())
		var producer sync.WaitGroup
		defer producer.Wait()
		defer stop()
		producer.Go(func() {
			for tick := time.Tick(100 * time.Millisecond); firing.Err() == nil; <-tick {
				var messages []any
				for range 5 {
					messages, fired = append(messages, numbered(fired)), fired+1
				}
				must(b.store.FireAll(b.Context(), messages...))
			}
		})

		kill(killsAround, 2*time.Second)
		b.down.Store(true)
		kill(2, outage/3)
		backlog, back := b.count(`waybill.delivery`), time.Now()
		b.down.Store(false)
		poll.Until(b, "the backlog", func() bool {
			time.Sleep(200 * time.Millisecond)
			return b.count(`waybill.delivery WHERE due_at < $1`, back) == 0
		})
		caughtUp := time.Since(back)
		var calls string
		must(0, b.pool.QueryRow(b.Context(), `
			SELECT format('%s calls, which began after %s', count(*), percentile_disc('{0,0.5,0.9,1}'::float[]) WITHIN GROUP (ORDER BY taken_at - $1))
			  FROM waybill.history WHERE outcome = 'succeeded' AND due_at < $1 AND taken_at > $1`, back).Scan(&calls))
		b.Log("the backlog took", calls, "(first, median, p90, last)")
		kill(killsAround, 2*time.Second)
		stop()
		producer.Wait()
		poll.Until(b, "the last messages", func() bool { return b.count(`waybill.delivery`) == 0 })

		copies := b.audit(fired)
		b.Logf("%d messages and %d copies after %d kills, which cost %d calls; a backlog of %d was gone %s after an outage of %s",
			fired, copies, kills, b.count(`waybill.history WHERE outcome = 'succeeded' AND starts > attempts`),
			backlog, caughtUp.Round(100*time.Millisecond), outage)
		if soak.Size(false, true) && caughtUp > 15*time.Second {
			b.Error("want the backlog gone within 15 s")
		}
	})
}

// audit checks that all messages were published, that each key's first appear in order, and that copies keep their id.
func (b *testBundle) audit(fired int) (copies int) {
	ids := map[int]string{}
	for _, r := range b.published() {
		n, id := int(binary.BigEndian.Uint64(r.Value)), string(r.Headers[0].Value)
		switch {
		case ids[n] == id:
			copies++
		case ids[n] != "", string(r.Key) != string(numbered(n).Key):
			b.Fatalf("message %d has the wrong id or key", n)
		case n >= keys && ids[n-keys] == "":
			b.Fatalf("message %d came before %d", n, n-keys)
		}
		ids[n] = id
	}
	if len(ids) != fired {
		b.Errorf("%d of %d messages were published", len(ids), fired)
	}
	return copies
}

func TestNoMessagePassesOneThatIsTooLarge(t *testing.T) {
	eachClient(t, func(b *testBundle, client string) {
		large := numbered(keys)
		large.Value = make([]byte, 1_100_000)
		rand.Read(large.Value)
		must(b.store.FireAll(b.Context(), numbered(0), large, numbered(2*keys)))
		b.start(client)
		poll.Until(b, "the failure", func() bool { return b.count(`waybill.history WHERE outcome = 'failed'`) == 1 })
		b.audit(1)
	})
}

func TestAWrongTopicIsNoOutage(t *testing.T) {
	eachClient(t, func(b *testBundle, client string) {
		misspelled, empty := numbered(keys), numbered(keys+1)
		misspelled.Topic, empty.Topic = "misspelled", ""
		must(b.store.FireAll(b.Context(), numbered(0), numbered(1), misspelled, empty))
		b.start(client)
		poll.Until(b, "an attempt of each message", func() bool {
			return b.count(`(SELECT DISTINCT delivery_id FROM waybill.history WHERE attempts > 0) AS tried`) == 4
		})
		b.audit(2)
	})
}

func TestGuideHasThisCode(t *testing.T) {
	block := regexp.MustCompile("(?s)```go\n(.*?)```").FindSubmatch(must(os.ReadFile("../../docs/from-outbox-table.md")))
	if !strings.Contains(string(must(os.ReadFile("outbox.go"))), string(block[1])) {
		t.Error("the guide's code differs from outbox.go")
	}
}
