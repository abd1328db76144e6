package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

func (b *testBundle) history(path string) *console.History {
	b.t.Helper()
	var page struct{ Chart chart }
	got := b.get("rita", "api/"+path)
	if err := json.Unmarshal([]byte(got.body), &page); err != nil || page.Chart.History == nil {
		b.t.Fatalf("%s has no history: %v\n%s", path, err, got.body)
	}
	return page.Chart.History
}

// The receiver counts its runs. mail.receipt is the control: no operator touches its deliveries.
func TestChartHasWhatReceiversSaw(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		var succeeded, failed atomic.Int64
		b.store.Info().Registry.Add(waybill.Receiver{
			Key: "slow", Event: "order.placed", Options: waybill.Options{Lane: "slow", MaxAttempts: 1},
			Run: func(context.Context, *waybill.Delivery) error {
				time.Sleep(40 * time.Second)
				if b.down.Load() {
					failed.Add(1)
					return errors.New("down")
				}
				succeeded.Add(1)
				return nil
			},
		})
		time.Sleep(25 * time.Second)
		b.work()
		time.Sleep(time.Second)
		b.down.Store(true)
		b.fire(3, order)
		time.Sleep(time.Minute)
		b.down.Store(false)
		b.shows(b.post("oscar", "api/retry", "receiver=slow&reason=back"), 200, `"count":3`)
		time.Sleep(time.Minute)
		b.post("oscar", "pause", "receiver=slow&reason=import")
		b.fire(7, order)
		time.Sleep(time.Minute)
		b.shows(b.post("oscar", "api/cancel", "receiver=slow&reason=imported"), 200, `"count":7`)
		b.post("oscar", "resume", "receiver=slow&reason=over")
		b.fire(2, order)
		time.Sleep(2 * time.Minute)

		saw := console.Traffic{Succeeded: succeeded.Load(), Failed: failed.Load(), Errors: failed.Load(), Cancelled: 7}
		saw.Arrived = saw.Succeeded + saw.Failed + saw.Cancelled
		if saw.Succeeded != 5 || saw.Failed != 3 {
			t.Fatalf("the receiver saw %+v, want 5 successes and 3 failures", saw)
		}
		for name, want := range map[string]console.Traffic{"slow": saw, "mail.receipt": {Arrived: 12, Succeeded: 12}} {
			for _, shown := range chartRanges {
				if got := b.history("receiver?name=" + name + "&range=" + shown.Name).Total; got != want {
					t.Errorf("the %s of %s has %+v, want %+v", shown.Name, name, got, want)
				}
			}
		}
		b.shows(b.get("rita", "receiver?name=slow&range=day"), 200, "Arrived 15 Succeeded 5 Failed attempts 3 Cancelled 7")
		b.shows(b.get("rita", "?range=year"), 400, "use hour, day or week")
	})
}

// The receiver all is the control: it runs each event.
func TestChartCountsReplacedDeliveriesAsCancelled(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		runs := map[string]*atomic.Int64{"all": {}, "latest": {}}
		for name, count := range runs {
			flow := &waybill.Flow{Key: waybill.KeyOf(func(struct{}) string { return "acme" }), Ordered: true}
			flow.Latest = name == "latest"
			b.store.Info().Registry.Add(waybill.Receiver{
				Key: name, Event: "order.placed", Options: waybill.Options{Flow: flow, Delay: 90 * time.Second},
				Run: func(context.Context, *waybill.Delivery) error {
					count.Add(1)
					return nil
				},
			})
		}
		b.work()
		time.Sleep(5 * time.Second)
		b.fire(4, order)
		time.Sleep(3*time.Minute + 10*time.Second)
		for name, want := range map[string]int64{"all": 4, "latest": 1} {
			got := b.history("receiver?name=" + name).Total
			if saw := runs[name].Load(); saw != want || got != (console.Traffic{Arrived: 4, Succeeded: saw, Cancelled: 4 - saw}) {
				t.Errorf("%s has run %d times, want %d; its chart has %+v", name, saw, want, got)
			}
		}
	})
}

func TestLinesHaveGapsAndNoDropAtTheEnd(t *testing.T) {
	t.Parallel()
	steady := func(minutes int) console.Period {
		return console.Period{Traffic: console.Traffic{Succeeded: int64(4 * minutes)}, Minutes: minutes, Counted: minutes}
	}
	c := chart{History: &console.History{Step: 900, Periods: []console.Period{steady(15), steady(15), {}, steady(15), steady(2)}}}
	rates := c.timeline(chartRanges[1]).Panels[0]
	if got, want := fmt.Sprint(rates.Lines[1].Points), "[{0 4} {1 4} {2 NaN} {3 4} {4 4}]"; got != want {
		t.Errorf("the line of the successes is %s, want %s", got, want)
	}
	if got := fmt.Sprint(rates.Areas[0].Lower); got != "[{1 0} {1 +Inf} {3 +Inf} {3 0}]" {
		t.Errorf("the gaps are %s, want one in the middle", got)
	}
}

func TestAReceiverChartsItsRunTimeAndWait(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.store.Info().Registry.Add(waybill.Receiver{Key: "slow", Event: "order.placed", Run: func(context.Context, *waybill.Delivery) error {
			time.Sleep(1500 * time.Millisecond)
			return nil
		}})
		b.fire(2, order)
		b.shows(b.get("rita", "receiver?name=slow"), 200, "No runs yet")
		time.Sleep(20 * time.Second)
		b.work()
		time.Sleep(50 * time.Second)
		for _, shown := range chartRanges {
			b.shows(b.get("rita", "receiver?name=slow&range="+shown.Name), 200, "Run time and wait in the last "+shown.Name,
				"Median run time 1.5 s", "Wait, in seconds: Median wait 20 s", "Based on 2 runs")
		}
		b.shows(b.get("rita", "api/receiver?name=slow"), 200, `"run_times":{"history":{"periods":[`, `"sampled":false`)
	})
}

// spiedFigures counts and delays the statements of the dashboard's charts.
type spiedFigures struct {
	store.Store
	statements atomic.Int64
	delay      time.Duration
}

func (s *spiedFigures) Tables() sqldb.Tables { return spiedTables{s.Store.Tables(), s} }

type spiedTables struct {
	sqldb.Tables
	spy *spiedFigures
}

func (t spiedTables) Searching() sqldb.Tables { return spiedTables{t.Tables.Searching(), t.spy} }

func (t spiedTables) Read(ctx context.Context, statements ...sqldb.Statement) error {
	if first := statements[0]; strings.Contains(first.Text, "FROM waybill_tally") {
		t.spy.statements.Add(1)
		clock.Sleep(ctx, t.spy.delay)
	}
	return t.Tables.Read(ctx, statements...)
}

func TestASlowWeekIsKeptAndHidesNoProblem(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.incident()
		st := &spiedFigures{Store: b.store, delay: time.Second}
		b.serve(st)
		b.shows(b.get("rita", "?range=week"), 200, "1 problem", "still loading")
		time.Sleep(liveEvery)
		b.shows(b.get("rita", "?range=week"), 200, "1 problem", "Failed attempts 6")
		before := st.statements.Load()
		time.Sleep(longestRest / 2)
		b.shows(b.get("rita", "?range=week"), 200, "Failed attempts 6")
		if n := st.statements.Load() - before; n > 0 {
			t.Errorf("the page has run %d more statements, want none", n)
		}
	})
}

func TestASlowChartKeepsLoadingAfterItsPage(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.incident()
		b.serve(&spiedFigures{Store: b.store, delay: 16 * time.Second})
		b.shows(b.get("rita", "api/"), 200, `"loading":true`)
		for _, page := range []string{"", "receiver?name=crm.notify"} {
			b.shows(b.get("rita", page), 200, "failed for good", "The chart is still loading. Reload the page")
			time.Sleep(25 * time.Second)
			loaded := b.get("rita", page)
			b.shows(loaded, 200, "Failed attempts 6")
			b.lacks(loaded, "still loading", "isn't available")
		}
	})
}

func TestChartsThatNeverLoadAreBounded(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		st := &spiedFigures{Store: b.store, delay: time.Hour}
		b.serve(st)
		b.enqueueTasks()
		for _, page := range []string{"", "", "receiver?name=crm.notify", "receiver?name=mail.receipt", "receiver?name=bulk"} {
			b.shows(b.get("rita", page), 200, "still loading")
		}
		if n := st.statements.Load(); n > chartReads {
			t.Errorf("%d statements are running, want at most %d", n, chartReads)
		}
		time.Sleep(longestChartRead)
		b.shows(b.get("rita", ""), 200, "didn't return its figures within a minute")
	})
}

// changingCounts has other counts at each read.
type changingCounts struct {
	store.Store
	reads atomic.Int64
}

func (l *changingCounts) Counts(context.Context) ([]store.Count, error) {
	n := 100 * l.reads.Add(1)
	return []store.Count{
		{Receiver: "crm.notify", Status: waybill.Pending, Rows: n + 1},
		{Receiver: "crm.notify", Status: waybill.Queued, Rows: n + 2},
		{Receiver: "crm.notify", Status: waybill.Running, Rows: n + 3},
		{Receiver: "crm.notify", Status: waybill.Failed, Rows: n + 4},
	}, nil
}

func TestFiguresOfOnePageAgree(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		st := &changingCounts{Store: b.store}
		b.serve(st)
		tiles := []string{"Waiting 203", "Running 103", "Failed 104"}
		b.shows(b.get("rita", ""), 200, append(tiles, "Database 101", "Queue 102", "Workers 103", "203 103 0 104")...)
		b.shows(b.get("rita", "receiver?name=crm.notify"), 200, tiles...)
		if n := st.reads.Load(); n != 1 {
			t.Errorf("the pages have counted the deliveries %d times, want once", n)
		}
	})
}

func TestPauseAKeyFromThePageOfItsReceiver(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		addOrdered(b.store.Info().Registry, "a&b c")
		b.work()
		b.fire(1, payment("false"))
		b.fire(2, payment("true"))
		time.Sleep(10 * time.Second)
		here, _ := url.Parse("/waybill/receiver?name=ledger.book")
		page := b.get("oscar", "receiver?name=ledger.book")
		b.shows(page, 200, "Busiest keys", "a&b c 2 0", "a failed delivery", "concurrency 20")
		for _, action := range []string{"pause", "resume"} {
			links := page.links(t, here)
			i := slices.IndexFunc(links, func(link *url.URL) bool {
				return link.Path == "/waybill/"+action && link.Query().Get("target") == "a&b c"
			})
			if i < 0 {
				t.Fatalf("the page has no link to %s the key:\n%s", action, page.text())
			}
			done := b.post("oscar", action, links[i].RawQuery+"&reason=audit")
			time.Sleep(10 * time.Second)
			page = b.get("oscar", strings.TrimPrefix(done.header.Get("Location"), "./"))
			b.shows(page, 200, "Busiest keys")
			if paused := strings.Contains(b.get("rita", "").text(), "audit"); paused != (action == "pause") {
				t.Errorf("after %s, the overview shows the pause: %v", action, paused)
			}
		}
	})
}

func TestSizingBeginsWithTheBacklogOfItsLane(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.fire(120, order)
		b.shows(b.get("rita", "sizing/crm"), 200, "a backlog of 120 deliveries")
	})
}

func TestPageOfAReceiver(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		names := []string{hostile, "..", "a/b?c#d", "50%+&x=ü"}
		for _, name := range names[1:] {
			b.store.Info().Registry.Add(waybill.Receiver{
				Key: name, Event: "order.placed", Options: waybill.Options{MaxAttempts: 1},
				Run: func(_ context.Context, d *waybill.Delivery) error { return fmt.Errorf("refused %s", d.Event.Payload) },
			})
		}
		b.work()
		b.fire(1, order)
		time.Sleep(70 * time.Second)
		for _, name := range names {
			path := "receiver?name=" + url.QueryEscape(name)
			page := b.get("oscar", path)
			b.shows(page, 200, name, "Where the time goes")
			here, _ := url.Parse("/waybill/" + path)
			for _, link := range page.links(t, here) {
				if link.Query().Has("range") && link.Query().Get("name") != name {
					t.Errorf("the page of %s links to %s", name, link)
				}
				b.shows(b.get("oscar", strings.TrimPrefix(link.RequestURI(), "/waybill/")), 200)
			}
		}
		for _, path := range []string{"receiver?name=..", "api/receiver?name=..", "", "api/?range=day"} {
			for _, user := range []string{"paul", "rita", "paul"} {
				got := b.get(user, path)
				b.shows(got, 200)
				if sees := strings.Contains(got.body, "4111-"); sees != users[user].Payloads {
					t.Errorf("%s sees the payload on /%s: %v", user, path, sees)
				}
			}
		}
		b.shows(b.get("rita", "api/receiver?name=crm"), 404, `there is no receiver \"crm\"`)
		misspelled, _ := b.visit(&url.URL{Path: "/waybill/receiver", RawQuery: "name=crm"})
		b.shows(misspelled, 400, `there is no receiver "crm"`)
		b.shows(b.get("rita", "receiver"), 400, "name is missing")
	})
}
