//go:build system || soak

package main

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

const keys = 200

// numbered returns the nth message. Neither its key nor its value is valid text.
func numbered(n int) Message {
	return Message{*topic, []byte{0, 0xff, byte(n % keys)}, binary.BigEndian.AppendUint64(nil, uint64(n))}
}

// Two replicas move the old table's rows, and publish 50 new messages a second. They are killed before, during and
// after an outage of the broker.
func TestKillsAndAnOutage(t *testing.T) {
	outage, killsAround := soak.Size(8*time.Second, 3*time.Minute), soak.Size(1, 4)
	eachClient(t, func(b *testBundle) {
		fired := 0
		for ; fired < 1200; fired++ {
			m := numbered(fired)
			b.exec(`INSERT INTO outbox (topic, key, value) VALUES ($1, $2, $3)`, m.Topic, m.Key, m.Value)
		}
		replicas, kills := []*process.Process{b.start(), b.start()}, 0
		kill := func(times int, gap time.Duration) {
			for range times {
				time.Sleep(gap)
				replicas[kills%2].Kill()
				replicas[kills%2] = b.start()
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
				b.fire(fired, fired+5, numbered)
				fired += 5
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
		b.awaitPending(0)

		copies := b.audit(fired)
		b.Logf("%d messages and %d copies after %d kills, which cost %d calls; a backlog of %d was gone %s after an outage of %s",
			fired, copies, kills, b.count(`waybill.history WHERE outcome = 'succeeded' AND starts > attempts`),
			backlog, caughtUp.Round(100*time.Millisecond), outage)
		if soak.Full && b.client == "franz-go" && caughtUp > 15*time.Second { // kafka-go also has to wait for its metadata
			b.Error("want the backlog gone within 15 s")
		}
	})
}

// audit checks that all messages were published, that each key's first appear in order, and that copies keep their id.
func (b *testBundle) audit(fired int) (copies int) {
	b.Helper()
	ids := map[int]string{}
	for _, r := range b.published(*topic) {
		n, id := int(binary.BigEndian.Uint64(r.Value)), string(r.Headers[0].Value)
		switch {
		case ids[n] == id:
			copies++
		case ids[n] != "", r.Key != nil && string(r.Key) != string(numbered(n).Key):
			b.Fatalf("message %d has the wrong id or key", n)
		case r.Key != nil && n >= keys && ids[n-keys] == "":
			b.Fatalf("message %d came before %d", n, n-keys)
		}
		ids[n] = id
	}
	if len(ids) != fired {
		b.Errorf("%d of %d messages were published", len(ids), fired)
	}
	return copies
}

// The broker stores a request, and goes away before it can answer. The next request for that partition has just as many
// records, so with the same sequence numbers, the broker would take it for a copy.
func TestLostAcknowledgements(t *testing.T) {
	test := func(b *testBundle) {
		var losing atomic.Bool
		b.cluster.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
			if losing.Swap(false) {
				b.down.Store(true)
			}
			return nil, nil, false
		})
		var inOnePartition []int
		for n := range keys {
			if standardPartition(numbered(n).Key) == 0 {
				inOnePartition = append(inOnePartition, n)
			}
		}
		fired := 0
		fire := func() {
			b.fire(0, 1, func(int) Message { return numbered(inOnePartition[fired]) })
			fired++
		}
		b.start()
		for range 5 {
			losing.Store(true)
			fire()
			poll.Until(b, "the request", b.down.Load)
			poll.Until(b, "the client to give up", func() bool { return b.count(`waybill.delivery WHERE deferred_at IS NOT NULL`) > 0 })
			b.down.Store(false)
			fire() // before the retry
			b.awaitPending(0)
		}
		b.Log(b.audit(fired), "copies")
	}
	eachClient(t, test)
	withVersion(t, "franz-go", reusing, test)
}

func TestAMissingTopicOnlyDelaysItsOwnMessages(t *testing.T) {
	eachClient(t, func(b *testBundle) {
		b.fire(0, 200, func(n int) Message { return Message{missingTopic, numbered(n).Key, numbered(n).Value} })
		b.fire(0, 1, func(n int) Message { return Message{"", numbered(n).Key, nil} })
		b.fire(0, 600, numbered)
		began := time.Now()
		b.start()
		b.awaitPending(201)
		b.Log("the healthy topic took", time.Since(began).Round(100*time.Millisecond))
		b.fewCopies(600)
		poll.Until(b, "an error", func() bool { return b.count(`waybill.delivery WHERE target LIKE 'missing/%' AND last_error <> ''`) > 0 })
		if b.count(`waybill.delivery WHERE last_error LIKE '%topic missing:%'`) == 0 {
			b.Error("want an error that names the topic")
		}

		must(0, b.cluster.CreateTopic(missingTopic, partitions, nil))
		b.awaitPending(1)
		if got := len(b.published(missingTopic)); got < 200 {
			b.Errorf("the new topic has %d messages, want 200", got)
		}
	})
}

// fewCopies is audit for a test that should have no copies. It allows for a call that times out on a busy machine.
func (b *testBundle) fewCopies(fired int) {
	b.Helper()
	copies := b.audit(fired)
	b.Log(copies, "copies")
	if copies > fired/10 {
		b.Errorf("%d copies of %d messages", copies, fired)
	}
}

// breakPartition makes the broker refuse the writes to partition 0.
func (b *testBundle) breakPartition() *kfake.FaultHandle {
	return b.cluster.Fault(kfake.Fault{
		Keys: []kmsg.Key{kmsg.Produce}, Partitions: []int32{0}, Err: kerr.NotEnoughReplicas, Count: -1,
	})
}

// standardPartition is where the Java client would send a key.
func standardPartition(key []byte) int32 {
	return int32(kafka.Murmur2Balancer{}.Balance(kafka.Message{Key: key}, 0, 1, 2, 3, 4, 5))
}

func TestAFailingPartitionOnlyDelaysItsOwnMessages(t *testing.T) {
	eachClient(t, func(b *testBundle) {
		const keyed, keyless = 450, 300
		own := 0
		for n := range keyed {
			if standardPartition(numbered(n).Key) == 0 {
				own++
			}
		}
		fault := b.breakPartition()
		b.fire(keyed, keyed+keyless, func(n int) Message { return Message{*topic, nil, numbered(n).Value} })
		b.fire(0, keyed, numbered)
		began := time.Now()
		b.start()
		poll.Until(b, "the other partitions", func() bool { return b.count(`waybill.delivery WHERE target NOT LIKE '%keyless%'`) <= own })
		b.Log("the other partitions took", time.Since(began).Round(100*time.Millisecond))
		b.awaitPending(own) // a retry picks another partition for the messages without a key
		fault.Remove()
		b.awaitPending(0)
		b.fewCopies(keyed + keyless)
		for _, r := range b.published(*topic) {
			if r.Key != nil && r.Partition != standardPartition(r.Key) {
				b.Fatalf("key %q is in partition %d, want %d", r.Key, r.Partition, standardPartition(r.Key))
			}
		}
	})
}

// If shards doesn't fit the topic, a shard has messages for several partitions. They wait, but aren't sent at each retry.
func TestAShardWithSeveralPartitionsCausesFewCopies(t *testing.T) {
	eachClient(t, func(b *testBundle) {
		b.store = b.open(func(Message) string { return "all" })
		fault := b.breakPartition()
		b.fire(0, keys, numbered)
		b.start()
		poll.Until(b, "15 s of retries", func() bool {
			return b.count(`waybill.delivery WHERE claimed_at > deferred_at + interval '15 s'`) > 0
		})
		fault.Remove()
		b.awaitPending(0)
		if copies := b.audit(keys); copies > 2*keys {
			b.Errorf("%d copies of %d messages, want at most two of each", copies, keys)
		}
	})
}

func TestNoMessagePassesOneThatIsTooLarge(t *testing.T) {
	eachClient(t, func(b *testBundle) {
		large := numbered(keys)
		large.Value = make([]byte, 1_100_000)
		rand.Read(large.Value)
		must(b.store.FireAll(b.Context(), numbered(0), large, numbered(2*keys)))
		b.start()
		poll.Until(b, "two attempts", func() bool { return b.count(`waybill.delivery WHERE attempts >= 2`) == 1 })
		b.audit(1)
	})
}

// slowPartitioner stands for a busy machine, on which franz-go sends a call's first records before it has the others.
type slowPartitioner struct{ kgo.TopicPartitioner }

func (p slowPartitioner) Partition(r *kgo.Record, n int) int {
	time.Sleep(300 * time.Millisecond)
	return p.TopicPartitioner.Partition(r, n)
}

// This isn't parallel, because it replaces the partitioner.
func TestNoMessagePassesOneThatFailsWhileItsCallIsBeingBuffered(t *testing.T) {
	defer func(usual kgo.TopicPartitioner) { byKey = usual }(byKey)
	byKey = slowPartitioner{byKey}
	cluster := must(kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, *topic)))
	defer cluster.Close()
	kafka := must(newFranzGo(cluster.ListenAddrs()...))
	defer kafka.Close()
	messages := []Message{numbered(0), numbered(keys), numbered(2 * keys)}
	deliveries := slices.Repeat([]*waybill.Delivery{{Event: &waybill.Event{}}}, len(messages))
	must(kafka.Produce(t.Context(), messages[:1], deliveries)) // loads the metadata

	cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.InvalidRecord, Count: 1})
	if sent, err := kafka.Produce(t.Context(), messages, deliveries); sent != 0 || !errors.Is(err, kerr.InvalidRecord) {
		t.Errorf("got %d and %v, want 0 and the broker's error", sent, err)
	}
	if passed := cluster.PartitionInfo(*topic, 0).HighWatermark - 1; passed > 0 {
		t.Errorf("%d messages passed the one that failed", passed)
	}
}

func TestSlowMetadata(t *testing.T) {
	eachClient(t, func(b *testBundle) {
		var slow atomic.Bool
		slow.Store(true)
		b.cluster.ControlKey(int16(kmsg.Metadata), func(kmsg.Request) (kmsg.Response, error, bool) {
			if slow.Load() {
				b.cluster.SleepControl(func() { time.Sleep(1200 * time.Millisecond) })
			}
			return nil, nil, false
		})
		b.fire(0, 10, numbered)
		b.start()
		b.awaitPending(0)
		slow.Store(false)
		b.audit(10)
	})
}

func TestValuesArriveByteForByteAndJSONCanBeFound(t *testing.T) {
	eachClient(t, func(b *testBundle) {
		const invoice = "{ \"total\": 1.50,\n \"customer\": {\"name\": \"<Ann & Bo>\"} } "
		values := [][]byte{
			[]byte(invoice), nil, {}, {0, 0xff}, []byte("null"), []byte("\"\xff\""), []byte(`{"a": "\u0000\ud800"}`), []byte("{"),
		}
		want := []Message{{*topic, nil, []byte("no key")}, {*topic, []byte{}, []byte("empty key")}, numbered(0)}
		for i, value := range values {
			want = append(want, Message{*topic, fmt.Append(nil, "invoice-", i), value})
		}
		b.fire(0, len(want), func(n int) Message { return want[n] })
		b.start()
		b.awaitPending(0)
		records := b.published(*topic)
		for _, m := range want {
			if !slices.ContainsFunc(records, func(r *kgo.Record) bool { return reflect.DeepEqual(m, Message{r.Topic, r.Key, r.Value}) }) {
				b.Errorf("%#v wasn't published", m)
			}
		}

		for path, value := range map[string]string{"KeyText": "invoice-0", "JSON.customer.name": "<Ann & Bo>"} {
			search := store.Search{Path: strings.Split(path, "."), Value: value}
			found := must(ops.FindEvents(b.Context(), b.store, search, true))
			if len(found) != 1 || !strings.Contains(string(found[0].Payload), `"total":1.50`) {
				b.Errorf("%s=%s finds %+v, want the readable invoice", path, value, found)
			}
		}
	})
}

func TestMessagesWithoutAKeyAreSpreadOverShards(t *testing.T) {
	t.Parallel()
	b := setup(t, clients[0])
	b.fire(0, 1000, func(int) Message { return Message{Topic: *topic} })
	if got := b.count(`(SELECT DISTINCT target FROM waybill.delivery) AS shards`); got < 10 {
		t.Errorf("the messages are in %d shards, want at least 10", got)
	}
}

// Behind a pooler, nobody can tell that a replica is dead, so its shards wait for their leases.
func TestAKillBehindPgBouncer(t *testing.T) {
	t.Parallel()
	withVersion(t, "franz-go", newest, func(b *testBundle) {
		b.url = services.OwnPgBouncer(b, b.url) + "&default_query_exec_mode=cache_describe"
		killed := make(chan struct{})
		var asked atomic.Bool
		b.cluster.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
			if !asked.Swap(true) {
				b.cluster.SleepControl(func() { <-killed })
			}
			return nil, nil, false
		})
		b.fire(0, 600, numbered)
		victim := b.start()
		poll.Until(b, "a request", asked.Load)
		survivor := b.start()
		poll.Until(b, "the second replica", func() bool { return strings.Contains(survivor.Log(), "worker started") })
		victim.Kill()
		close(killed)
		began := time.Now()
		if n := b.count(`waybill.delivery WHERE lease_expires_at > now() + interval '45 s'`); n > 0 {
			b.Fatalf("%d shards wait for more than 45 s", n)
		}
		b.fire(600, 1200, numbered)
		b.awaitPending(0)
		cost := time.Since(began).Round(time.Second)
		b.Log("the kill cost", cost)
		if soak.Full && cost > time.Minute {
			b.Error("want at most a minute")
		}
		b.audit(1200)
	})
}

func TestTheStatusReportsAMissingTopic(t *testing.T) {
	t.Parallel()
	for _, client := range clients {
		withVersion(t, client, newest, func(b *testBundle) {
			b.fire(0, 1, func(int) Message { return Message{Topic: missingTopic} })
			b.start()
			began, fired := time.Now(), 0
			for ; time.Since(began) < 2*time.Minute; fired++ { // the status waits this long
				b.fire(fired, fired+1, numbered)
				time.Sleep(time.Second)
			}
			poll.Until(b, "the problem", func() bool {
				b.fire(fired, fired+1, numbered)
				fired++
				time.Sleep(time.Second)
				problems := string(must(json.Marshal(must(ops.Status(b.Context(), b.store, nil)).Problems)))
				return strings.Contains(problems, "partly unavailable") && strings.Contains(strings.ToLower(problems), "topic")
			})
		})
	}
}

// This copies the guide's program to an empty module, with only the two files that the guide names.
func TestTheGuidesProgram(t *testing.T) {
	t.Parallel()
	guide := string(must(os.ReadFile("../../docs/from-outbox-table.md")))
	code := regexp.MustCompile("(?s)```go\n(package main.*?)```").FindStringSubmatch(guide)[1]
	for file, constructor := range map[string]string{"franzgo.go": "newFranzGo(", "kafkago.go": "newKafkaGo("} {
		t.Run(file, func(t *testing.T) {
			dir := newest.copy("outbox.go", file)
			must(0, os.WriteFile(filepath.Join(dir, "main.go"), []byte(strings.Replace(code, "newFranzGo(", constructor, 1)), 0o600))
			must(command(dir, "go", "build", "-mod=mod", "-o", "shop"))
			b, cmd := setup(t, clients[0]), exec.Command(filepath.Join(dir, "shop"))
			cmd.Env = append(os.Environ(), "DATABASE_URL="+services.Postgres(t)+"&pool_max_conns=16", "KAFKA_BROKER="+b.broker) // without tables
			b.run(cmd)
			poll.Until(t, "the message", func() bool { return len(b.published(*topic)) > 0 })
			if r := b.published(*topic)[0]; string(r.Key) != "invoice-7" || string(r.Value) != `{"status": "paid"}` {
				t.Errorf("published %s: %s", r.Key, r.Value)
			}
		})
	}
}
