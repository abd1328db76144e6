package ops_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/test/advice"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

var (
	succeeded = store.Ack{Status: waybill.Succeeded}
	refused   = store.Ack{Status: waybill.Pending, Wait: time.Minute, Error: "POST http://crm.test/hook: connection refused"}
	wrong     = store.Ack{Status: waybill.Failed, Error: "400 Bad Request: total must be a number"}
)

// statusTest runs f with receivers mail and crm in lanes of their own. Time is that of a
// bubble, and begins at midnight.
func statusTest(t *testing.T, f func(b *testBundle)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { f(setupShared(t)) })
}

// processes are a relay for each lane and a worker, all with the same receivers.
func processes() []store.Process {
	both, lanes := []string{"crm", "mail"}, []string{"crm-lane", "mail-lane"}
	return []store.Process{
		{ID: "host:1:aa", Kind: "relay", Lanes: lanes[:1], Receivers: both, Digest: "a41f09", Queue: &store.QueueState{Receivers: both[:1]}},
		{ID: "host:1:bb", Kind: "relay", Lanes: lanes[1:], Receivers: both, Digest: "a41f09", Queue: &store.QueueState{Receivers: both[1:]}},
		{ID: "host:2:cc", Kind: "worker", Lanes: lanes, Receivers: both, Digest: "a41f09", Slots: 10, Running: 3},
	}
}

// minutes lets processes run for a time. They do the same in each minute.
func (b *testBundle) minutes(n int, running []store.Process, each func()) {
	b.Helper()
	for range n {
		b.beat(running)
		each()
		if err := b.Sample(b.Context()); err != nil {
			b.Fatal(err)
		}
		time.Sleep(time.Minute)
	}
	b.beat(running)
}

func (b *testBundle) beat(running []store.Process) {
	b.Helper()
	for _, process := range running {
		b.heartbeat(process)
	}
}

// outbox publishes a message, as a program does that has an outbox. It returns that program.
func (b *testBundle) outbox() *testBundle { return b.outboxOf("waybill.rabbitmq", "rabbitmq") }

func (b *testBundle) outboxOf(key, lane string) *testBundle {
	b.Helper()
	registry := waybill.NewRegistry("shop")
	registry.Add(waybill.Receiver{
		Key: key, Event: key, Options: waybill.Options{Lane: lane},
		Run: func(context.Context, *waybill.Delivery) error { return nil },
	})
	program := b.program(registry)
	if _, err := program.FireAll(b.Context(), waybill.Event{Name: key, Payload: []byte(`{}`)}); err != nil {
		b.Fatal(err)
	}
	return program
}

// ends runs what is due for a receiver, and counts it as a worker does.
func (b *testBundle) ends(receiver string, ack store.Ack) {
	b.Helper()
	n := int64(len(b.end(receiver, ack)))
	tally := store.Tally{Receiver: receiver}
	switch ack.Status {
	case waybill.Succeeded:
		tally.Succeeded = n
	case waybill.Failed:
		tally.Failed = n
	default:
		tally.Retried = n
	}
	b.tally(tally)
}

func (b *testBundle) tally(did store.Tally) {
	b.Helper()
	if err := b.AddTally(b.Context(), []store.Tally{did}); err != nil {
		b.Fatal(err)
	}
}

// released claims what is due for a receiver and releases it, as if no worker could run it.
func (b *testBundle) released(receiver string, delay time.Duration) {
	b.Helper()
	claimed, err := b.Claim(b.Context(), store.ClaimRequest{Relay: "relay", Receivers: []string{receiver}, Limit: 1e6, Lease: time.Hour})
	if err != nil {
		b.Fatal(err)
	}
	var messages []waybill.Message
	for _, row := range claimed {
		messages = append(messages, row.Message)
	}
	if _, err := b.Release(b.Context(), store.ReleaseRequest{Claims: messages, Delay: delay}); err != nil {
		b.Fatal(err)
	}
}

func (b *testBundle) works() {
	b.Helper()
	b.fire(5)
	b.ends("mail", succeeded)
	b.ends("crm", succeeded)
}

// days counts 20 successes of crm in each hour of the days that match.
func (b *testBundle) days(n int, match func(time.Weekday) bool) {
	b.Helper()
	for range n * 24 {
		if match(time.Now().Weekday()) {
			b.tally(store.Tally{Receiver: "crm", Succeeded: 20})
		}
		time.Sleep(time.Hour)
	}
}

func (b *testBundle) status() *ops.Report {
	b.Helper()
	report, err := ops.Status(b.Context(), b.Store, nil)
	if err != nil {
		b.Fatal(err)
	}
	return report
}

// problems formats the problems of the status, with one empty line between two.
func (b *testBundle) problems() string {
	b.Helper()
	var all []string
	for _, p := range b.status().Problems {
		subject := strings.Join(strings.Fields(p.Kind+" "+p.Receiver+" "+p.Lane), " ")
		all = append(all, fmt.Sprintf("%s %d\n%s\n$ %s\n", subject, p.Deliveries, p.Text, p.Fix))
	}
	return advice.Plain(strings.Join(all, "\n"))
}

// crm gets 5 deliveries a minute in each case.
func TestForecasts(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name  string
		run   func(b *testBundle)
		done  float64 // per minute
		state string
		in    time.Duration
	}{
		{"keeps up", func(b *testBundle) { b.minutes(10, processes(), b.works) }, 5, "", 0},
		{"is down", func(b *testBundle) {
			b.minutes(10, processes(), func() { b.fire(5); b.ends("crm", refused) })
		}, 0, "down", 0},
		{"is too slow", func(b *testBundle) {
			b.minutes(10, processes(), func() {
				b.fire(5)
				b.attempt(0, succeeded)
				b.tally(store.Tally{Receiver: "crm", Succeeded: 1})
			})
		}, 1, "grows", 0},
		{"catches up", func(b *testBundle) {
			b.fire(200)
			b.minutes(10, processes(), func() {
				b.fire(5)
				for range 15 {
					b.attempt(0, succeeded)
				}
				b.tally(store.Tally{Receiver: "crm", Succeeded: 15})
			})
		}, 15, "", 10 * time.Minute},
		{"fails for good", func(b *testBundle) {
			b.minutes(10, processes(), func() { b.fire(5); b.ends("crm", wrong) })
		}, 0, "down", 0},
		{"is paused", func(b *testBundle) {
			b.pause(store.PauseRequest{Lane: "crm-lane", By: "ann@host", Reason: "maintenance"})
			b.minutes(10, processes(), func() { b.fire(5) })
		}, 0, "paused", 0},
		{"has no worker", func(b *testBundle) { b.minutes(10, processes()[:2], func() { b.fire(5) }) }, 0, "no_worker", 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			statusTest(t, func(b *testBundle) {
				test.run(b)
				crm := b.status().Receivers[0]
				in := 5.0
				want := ops.Forecast{InPerMinute: &in, DonePerMinute: test.done, DoneIn: test.in.Seconds(), State: test.state}
				if diff := cmp.Diff(want, crm.Forecast); diff != "" {
					t.Errorf("forecast (-want +got):\n%s", diff)
				}
			})
		})
	}
}

func TestTotals(t *testing.T) {
	t.Parallel()
	statusTest(t, func(b *testBundle) {
		b.fire(3)
		b.ends("crm", wrong)
		time.Sleep(time.Minute)
		report := b.status()
		if report.OK || report.Owed != 3 || report.Failed != 3 || report.OldestOwed != 60 {
			t.Errorf("ok %t, owed %d, failed %d, oldest owed %v s; want false, 3, 3 and 60 s", report.OK, report.Owed, report.Failed, report.OldestOwed)
		}
	})
}

// An alert needs the age of a delivery, even while it waits for another attempt.
func TestOldestOwed(t *testing.T) {
	t.Parallel()
	statusTest(t, func(b *testBundle) {
		b.fire(1)
		b.ends("mail", succeeded)
		for range 3 {
			b.ends("crm", refused)
			time.Sleep(time.Minute)
		}
		b.ends("crm", refused)
		if got := b.status().OldestOwed; got != 180 {
			t.Errorf("the oldest owed delivery is %v s old, want 180", got)
		}
	})
}

// Workers count in steps, so the settled deliveries of a minute vary at a constant load.
func TestArrivalsOfAConstantLoad(t *testing.T) {
	t.Parallel()
	statusTest(t, func(b *testBundle) {
		n := int64(0)
		b.minutes(10, processes(), func() {
			n++
			b.tally(store.Tally{Receiver: "crm", Succeeded: 50 + 20*(n%2)})
		})
		if crm := b.status().Receivers[0]; *crm.InPerMinute != crm.DonePerMinute {
			t.Errorf("%v arrive and %v are done each minute, want the same", *crm.InPerMinute, crm.DonePerMinute)
		}
	})
}

// Without a worker, the rate of the last minutes says nothing about the next ones.
func TestNoForecastWithoutWorker(t *testing.T) {
	t.Parallel()
	statusTest(t, func(b *testBundle) {
		b.minutes(5, processes(), b.works)
		for range 4 {
			time.Sleep(10 * time.Second)
			b.beat(processes()[:2])
		}
		b.fire(1)
		if report := b.status(); !report.OK || report.Receivers[0].DoneIn != 0 {
			t.Errorf("ok %t, done in %v s; want true and no forecast", report.OK, report.Receivers[0].DoneIn)
		}
	})
}

// A release that crashes again and again has many rows, and is not what the others should be.
func TestCrashingReleaseDiffers(t *testing.T) {
	t.Parallel()
	statusTest(t, func(b *testBundle) {
		b.beat(processes())
		time.Sleep(time.Minute)
		b.beat(processes())
		for i := range 5 {
			next := processes()[2]
			next.ID, next.Digest, next.StartedAt = fmt.Sprintf("host:%d:dd", 10+i), "77c0de", time.Now()
			b.heartbeat(next)
			time.Sleep(time.Second)
		}
		for _, process := range b.status().Processes {
			if differs := process.Differs != ""; differs != (process.Digest == "77c0de") {
				t.Errorf("%s with %s differs: %t", process.ID, process.Digest, differs)
			}
		}
	})
}

func TestDatabaseGrowth(t *testing.T) {
	t.Parallel()
	statusTest(t, func(b *testBundle) {
		b.minutes(30, processes(), b.works)
		const perMinute = 1000
		if _, err := b.DB().Exec(`UPDATE waybill_tally SET bytes = minute / 60000000 * ? WHERE bytes > 0`, perMinute); err != nil {
			t.Fatal(err)
		}
		if got, want := b.status().Database.Growth, int64(perMinute*24*60); got != want {
			t.Errorf("the database grows by %d bytes a day, want %d", got, want)
		}
	})
}

// In each of 6 minutes, 5 deliveries to crm arrive. None is done in the fourth and fifth, and then all fail.
func TestLastHour(t *testing.T) {
	t.Parallel()
	statusTest(t, func(b *testBundle) {
		sample := func() { // relays count at the beginning of a minute
			if err := b.Sample(b.Context()); err != nil {
				b.Fatal(err)
			}
		}
		b.minutes(3, processes(), b.works)
		b.minutes(2, processes(), func() {
			sample()
			b.fire(5)
			b.ends("mail", succeeded)
		})
		b.minutes(1, processes(), func() {
			sample()
			b.fire(5)
			b.ends("crm", wrong)
		})
		report := b.status()
		crm := slices.IndexFunc(report.Receivers, func(r *ops.Receiver) bool { return r.Key == "crm" })
		var got []console.Minute
		for _, minute := range console.Of(report).LastHour(report.Receivers[crm])[53:] {
			minute.At = time.Time{}
			got = append(got, minute)
		}
		want := []console.Minute{{In: 5, Done: 5}, {In: 5, Done: 5}, {In: 5, Done: 5}, {In: 5}, {In: 5, Owed: 5}, {In: 5, Failed: 15, Errors: 15, Owed: 10}, {Unknown: true}}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("the last 7 minutes (-want +got):\n%s", diff)
		}
	})
}
