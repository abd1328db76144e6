package executor

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/many"
	"github.com/waybill-go/waybill/internal/feature/calls/weigh"
)

var (
	noon   = time.Date(2026, 3, 14, 12, 0, 0, 0, time.UTC)
	errBad = errors.New("bad")
)

func returned(err error) outcome { return outcomeOf(context.Background(), err) }

func endedBy(cause, err error) outcome {
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(cause)
	return outcomeOf(ctx, err)
}

func cancelledByTheStop() outcome {
	o := endedBy(waybill.ErrStopping, context.Canceled)
	o.kind = stopped
	return o
}

// judged returns the results of a run with n deliveries, which are each on the first of two attempts. Their backoff is
// 10 s, an outage makes them wait for a minute, and there is no jitter.
func judged(n int, o outcome, except map[int]error, change func(*run), v weigh.Verdict) string {
	r := &run{receiver: &waybill.Receiver{Options: waybill.Options{
		Lane: "default", Flow: &waybill.Flow{}, MaxEvents: 100, Timeout: 30 * time.Second, GiveUpAfter: time.Hour, ExpiresAfter: time.Hour,
		Backoff: waybill.Backoff{Base: 10 * time.Second, Max: time.Hour},
	}}}
	var all []*waybill.Delivery
	for i := range n {
		all = append(all, &waybill.Delivery{ID: int64(i + 1), Attempt: 1, MaxAttempts: 2, DueAt: noon, ClaimedAt: noon})
	}
	if r.delivery = all[0]; n > 1 {
		r.call = &call{}
		r.call.Followers = all[1:]
		r.call.started.Store(true)
	}
	if except != nil {
		r.call.failures = map[int]*failure{}
		for i, err := range except {
			r.call.failures[i] = returned(err).failure
		}
	}
	if change != nil {
		change(r)
	}
	j := judge{
		outageWait: func(*waybill.Delivery, time.Time, time.Duration) time.Duration { return time.Minute },
		random:     func(*waybill.Delivery) float64 { return 0 },
	}
	var rows []string
	for i, one := range j.results(r, r.delivery, o, v, noon) {
		if one.write != nil && one.write.DeliveryID != all[i].ID {
			return fmt.Sprintf("delivery %d has the write of %d", all[i].ID, one.write.DeliveryID)
		}
		rows = append(rows, describe(one))
	}
	return strings.Join(rows, " | ")
}

func describe(one result) string {
	words := []string{"-"}
	add := func(applies bool, parts ...any) {
		if applies {
			words = append(words, fmt.Sprint(parts...))
		}
	}
	if w := one.write; w != nil {
		words = nil
		add(w.IsRelease(), "release")
		add(!w.IsRelease(), w.Status)
		add(!w.IsRelease() && w.IsAttempt(), "attempt")
		add(w.IsRelease() && w.Error != "", "reason")
		add(w.InDoubt, "doubt")
		add(w.Ran, "ran")
		add(w.DeferredAs != "", w.DeferredAs)
		add(w.Wait > 0, w.Wait)
		add(w.Postpone > 0, "key:", w.Postpone)
		add(w.FiresEvent(), "event")
	}
	add(one.aside > 0, "aside:", one.aside)
	add(one.next > 0, "next:", one.next)
	add(one.limit > 0, "max:", one.limit)
	return strings.Join(words, " ")
}

func lastAttempt(r *run)     { r.delivery.Attempt = 2 }
func deferredTooLong(r *run) { r.delivery.DeferredAt = noon.Add(-time.Hour) }
func expiresSoon(r *run)     { r.expires = noon.Add(3 * time.Second) }
func inOrder(r *run)         { r.receiver.Flow.Ordered = true }

func TestJudgeOneDelivery(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		outcome outcome
		change  func(*run)
		want    string
	}{
		"busy":      {decline(busy, errBad, time.Second), nil, "release 1s"},
		"unable":    {decline(unable, errBad, time.Second), nil, "release reason 1s"},
		"expired":   {decline(expired, errBad, 0), nil, "cancelled"},
		"succeeded": {returned(nil), nil, "succeeded attempt"},
		"committed": {outcome{kind: committed}, nil, "-"},
		"lost":      {outcome{kind: lost, failure: returned(waybill.ErrLeaseLost).failure}, nil, "-"},
		"stopped":   {cancelledByTheStop(), lastAttempt, "release reason ran"},

		"an error":                 {returned(errBad), nil, "pending attempt 10s"},
		"an error before expiry":   {returned(errBad), expiresSoon, "pending attempt 3s"},
		"the last attempt":         {returned(errBad), lastAttempt, "failed attempt"},
		"Permanent":                {returned(waybill.Permanent(errBad)), nil, "failed attempt"},
		"Permanent with OnFailure": {returned(waybill.Permanent(errBad)), func(r *run) { r.receiver.OnFailure = "x" }, "failed attempt event"},
		"Cancel":                   {returned(waybill.Cancel(waybill.Permanent(errBad))), nil, "cancelled attempt"},
		"RetryAfter":               {returned(waybill.RetryAfter(time.Second)), nil, "pending attempt 1s"},

		"Defer":                {returned(waybill.Defer(time.Hour)), lastAttempt, "pending 1h0m0s key:15m0s"},
		"Defer for too long":   {returned(waybill.Defer(time.Second)), deferredTooLong, "pending attempt 10s key:1s"},
		"Snooze":               {returned(waybill.Snooze(time.Hour)), lastAttempt, "pending snoozed 1h0m0s"},
		"Unavailable":          {returned(waybill.Unavailable(errBad)), lastAttempt, "pending unavailable 1m0s"},
		"excused":              {returned(errBad).excuse(time.Second), lastAttempt, "pending 1s"},
		"excused Defer":        {returned(waybill.Defer(time.Hour)).excuse(time.Second), nil, "pending 1s"},
		"excused Permanent":    {returned(waybill.Permanent(errBad)).excuse(time.Second), nil, "failed attempt"},
		"excused for too long": {returned(errBad).excuse(time.Second), deferredTooLong, "pending attempt 10s"},
	} {
		if got := judged(1, c.outcome, nil, c.change, weigh.Verdict{}); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestJudgeACall(t *testing.T) {
	t.Parallel()
	const ok, halved = "succeeded attempt", " max:2 | - max:2 | - max:2"
	type except = map[int]error
	some, timeout := returned(errBad), context.DeadlineExceeded
	unavailable, parked := returned(waybill.Unavailable(errBad)), "pending unavailable 1m0s"
	for name, c := range map[string]struct {
		outcome outcome
		except  except
		change  func(*run)
		want    string
	}{
		"succeeded":           {returned(nil), except{}, nil, ok + " | " + ok + " | " + ok},
		"expired":             {decline(expired, errBad, 0), nil, nil, "cancelled | - | -"},
		"skipped":             {returned(nil), nil, nil, ok + " | - | -"},
		"refused":             {returned(errBad), nil, func(r *run) { r.call.started.Store(false) }, "pending attempt 10s | - | -"},
		"stopped":             {cancelledByTheStop(), nil, nil, "release reason ran | - | -"},
		"interrupted":         {endedBy(waybill.ErrCancelled, context.Canceled), nil, nil, "pending | - | -"},
		"an error":            {returned(errBad), nil, nil, "pending doubt" + halved},
		"an error, ordered":   {returned(errBad), nil, inOrder, "pending doubt 10s" + halved},
		"before expiry":       {returned(waybill.RetryAfter(time.Hour)), nil, expiresSoon, "pending doubt 3s key:3s" + halved},
		"RetryAfter":          {returned(waybill.RetryAfter(time.Hour)), nil, nil, "pending doubt 1h0m0s key:15m0s" + halved},
		"Permanent":           {returned(waybill.Permanent(errBad)), nil, nil, "pending doubt" + halved},
		"unclear":             {returned(waybill.Unavailable(many.Unclear("bad"))), nil, nil, "pending doubt" + halved},
		"Snooze":              {returned(waybill.Snooze(time.Second)), nil, nil, "pending snoozed 1s | pending snoozed 1s | pending snoozed 1s"},
		"Snooze, ordered":     {returned(waybill.Snooze(time.Second)), nil, inOrder, "pending snoozed 1s | - | -"},
		"Snooze for too long": {returned(waybill.Snooze(time.Second)), nil, deferredTooLong, "pending 1s key:1s" + halved},

		"Unavailable, ordered": {unavailable, nil, inOrder, parked + " | - | -"},

		"Except":                    {some, except{1: errBad}, nil, ok + " | pending attempt 10s | " + ok},
		"Except the first":          {some, except{0: errBad}, nil, "pending attempt 10s | " + ok + " | " + ok},
		"Except, ordered":           {some, except{1: errBad}, inOrder, ok + " | - | -"},
		"Except the first, ordered": {some, except{0: errBad}, inOrder, "pending attempt 10s | - | -"},
		"Except a timeout":          {some, except{1: timeout}, nil, ok + " | - max:2 | " + ok},
		"Except the first's timeout": {
			some, except{0: timeout}, nil, "pending doubt max:2 | " + ok + " max:2 | " + ok + " max:2",
		},
		"Except an unclear error": {some, except{2: waybill.Permanent(many.Unclear("bad"))}, nil, ok + " | " + ok + " | - max:2"},
		"Except, stopped":         {cancelledByTheStop(), except{0: errBad, 2: errBad}, nil, "release reason ran | " + ok + " | -"},
		"Except, excused":         {some.excuse(time.Second), except{0: errBad, 2: errBad}, nil, "pending | " + ok + " | -"},
		"Except, interrupted":     {endedBy(waybill.ErrCancelled, errBad), except{1: errBad}, nil, ok + " | - | " + ok},
		"Except with OnFailure": {
			some, except{0: waybill.Permanent(errBad), 1: waybill.Permanent(errBad)}, func(r *run) { r.receiver.OnFailure = "x" },
			"failed attempt event | - max:1 | " + ok,
		},
		"each expires by its own due time": {
			some, except{0: errBad, 1: errBad}, func(r *run) { expiresSoon(r); r.call.Followers[0].DueAt = noon.Add(time.Second) },
			"pending attempt 3s | pending attempt 4s | " + ok,
		},
	} {
		if got := judged(3, c.outcome, c.except, c.change, weigh.Verdict{}); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestJudgeFollowsTheVerdict(t *testing.T) {
	t.Parallel()
	const ok, parked = "succeeded attempt", "pending unavailable 1m0s"
	some, unavailable := returned(errBad), returned(waybill.Unavailable(errBad))
	took := func(length time.Duration) outcome { return outcome{kind: succeeded, took: length} }
	downFor := func(length time.Duration) weigh.Verdict {
		return weigh.Verdict{Action: weigh.StepAside, Since: noon.Add(-length)}
	}
	small := weigh.Verdict{Action: weigh.KeepSmall}
	for name, c := range map[string]struct {
		outcome       outcome
		verdict       weigh.Verdict
		limit         int
		first, others string
	}{
		"repeat":                  {some, weigh.Verdict{Action: weigh.Repeat, Pause: time.Second}, 0, "pending doubt key:1s max:100", "- max:100"},
		"tryFirst":                {some, weigh.Verdict{Action: weigh.TryFirst}, 0, "pending doubt max:1", "- max:99"},
		"halve":                   {unavailable, weigh.Verdict{Action: weigh.Halve}, 0, "pending doubt max:2", "- max:2"},
		"halve later":             {some, weigh.Verdict{Action: weigh.Halve, Pause: time.Second}, 0, "pending doubt key:1s max:2", "- max:2"},
		"down":                    {some, downFor(0), 0, "pending doubt aside:2s", "- aside:2s"},
		"down for a while":        {some, downFor(time.Minute), 0, "pending doubt aside:30s", "- aside:30s"},
		"down for long":           {some, downFor(time.Hour), 0, "pending doubt aside:1m20s", "- aside:1m20s"},
		"Unavailable":             {unavailable, downFor(0), 0, parked, parked},
		"Unavailable, limited":    {unavailable, downFor(0), 3, parked + " max:100", parked + " max:100"},
		"slow, without a timeout": {took(27 * time.Second), weigh.Verdict{}, 3, ok, ok},
		"slow":                    {took(9 * time.Second), small, 3, ok + " next:9", ok},
		"slow, not full":          {took(29 * time.Second), small, 20, ok + " next:20", ok},
		"quick again":             {took(time.Second / 2), small, 3, ok, ok},
	} {
		var except map[int]error
		if c.outcome.kind == succeeded {
			except = map[int]error{}
		}
		got := judged(3, c.outcome, except, func(r *run) { r.call.Limit = c.limit }, c.verdict)
		if want := c.first + " | " + c.others + " | " + c.others; got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
