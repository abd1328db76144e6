package planner

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/planner/replay"
	"github.com/waybill-go/waybill/sizing"
)

// Each day, 100 runs of a second are due at once, and 5 slots run them. The 99th starts after 98 ÷ slots whole seconds.
func TestAdviceFromAReplay(t *testing.T) {
	t.Parallel()
	type trace = replay.Trace
	each := func(change func(*replay.Job)) func(*trace, *Question) {
		return func(tr *trace, _ *Question) {
			for i := range tr.Jobs {
				change(&tr.Jobs[i])
			}
		}
	}
	for name, c := range map[string]struct {
		change      func(*trace, *Question)
		growth      float64
		slots       int
		first, also string
	}{
		"bursts":      {slots: 17, first: "Run 4 workers with 5 slots each", also: "the p99 wait comes to 19s|match the measured ones"},
		"growth":      {growth: 2, slots: 33, first: "At 2 times", also: "match the measured ones"},
		"spare slots": {change: func(_ *trace, q *Question) { q.Receivers, q.Running = 3, 6 }, slots: 21, first: "Run 4 workers with 6 slots"},
		"a pause":     {change: each(func(j *replay.Job) { j.Waited += 60 }), slots: 17, first: "Don't rely on"},
		"the goal was just missed": {change: func(tr *trace, q *Question) {
			q.Running = 17
			for i := range tr.Jobs {
				tr.Jobs[i].Waited = float64(i%100/17) + 0.5
			}
		}, slots: 17, first: "Don't rely on", also: "wait was 5.5s|plan for one more worker"},
		"the goal was just met": {change: func(tr *trace, q *Question) {
			q.Running = 20
			for i := range tr.Jobs {
				tr.Jobs[i].Waited = float64(i%100/20) + 0.5
			}
		}, slots: 17, first: "Run 1 worker", also: "match the measured ones"},
		"a limit": {
			change: func(tr *trace, _ *Question) { tr.Receivers[0].Rules.Limit.Concurrency = 5 },
			first:  "No number of workers", also: "the order or limit of mail alone makes it 19s",
		},
		"a rate": {change: func(tr *trace, _ *Question) { tr.Receivers[0].Rules.Limit.Rate = 5 }, first: "No number", also: "makes it 20s"},
		"order": {change: func(tr *trace, _ *Question) {
			tr.Receivers[0].Rules.Ordered = true
			for i := range tr.Jobs {
				tr.Jobs[i].Key = int32(1 + i%5)
			}
		}, first: "No number of workers", also: "the order or limit of mail alone makes it 19s"},
		"an import": {change: func(tr *trace, _ *Question) {
			for i := range 600 {
				tr.Jobs = append(tr.Jobs, replay.Job{Due: day + 9*hour, Run: 1, Waited: float64(i / 5)})
			}
		}, slots: 99, first: "Run 20 workers", also: "Friday, Jan 2 at 09:00 UTC"},
		"workers were just added": {change: func(tr *trace, q *Question) {
			tr.SlotsSince, q.Running = start.Add(71*time.Hour), 17
		}, slots: 17, first: "Don't rely on", also: "a recent change of your workers"},
		"workers were added, and are late too": {change: func(tr *trace, q *Question) {
			tr.SlotsSince, q.Running = start.Add(48*time.Hour), 100
			for i := 200; i < 300; i++ {
				tr.Jobs[i].Waited = 7
			}
		}, slots: 17, first: "Don't rely on", also: "wait since your newest worker started was 7s"},
		"workers were added": {change: func(tr *trace, q *Question) {
			tr.SlotsSince, q.Running = start.Add(48*time.Hour), 100
			for i := 200; i < 300; i++ {
				tr.Jobs[i].Waited = 0
			}
		}, slots: 17, first: "Run 1 worker", also: "match the measured ones"},
	} {
		tr := &trace{Start: start, Length: 3 * day, Lane: "mail", Receivers: []replay.Receiver{{Name: "mail"}}}
		for i := range 300 {
			tr.Jobs = append(tr.Jobs, replay.Job{Due: hour + day*float64(i/100), Run: 1, Waited: float64(i % 100 / 5)})
		}
		q := Question{Load: sizing.NewLoad(0), Running: 5}
		if c.change != nil {
			c.change(tr, &q)
		}
		q.Load.Workers = q.Running
		p, err := newReplay(q, tr, cmp.Or(c.growth, 1), q.Workers)
		if err != nil {
			t.Fatal(name, err)
		}
		r := Request{}.combine(nil, p)
		text := strings.Join(append(r.Paragraphs()[0], r.Input()), "\n")
		for also := range strings.SplitSeq(c.also, "|") {
			if r.Slots != c.slots || !strings.HasPrefix(text, c.first) || !strings.Contains(text, also) {
				t.Errorf("%s: want %d slots, %q and %q, got %d:\n%s", name, c.slots, c.first, also, r.Slots, text)
			}
		}
		if strings.Contains(r.Sheet().SVG(), "NaN") {
			t.Errorf("%s: the chart is broken", name)
		}
	}
}
