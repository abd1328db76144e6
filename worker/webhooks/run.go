package webhooks

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/worker/internal/post"
)

const (
	// longestRetryAfter limits what an endpoint can ask for.
	longestRetryAfter = time.Hour
	// giveUpAgainAfter is the wait if Options.GiveUp has failed, or a run had no time left for it.
	giveUpAgainAfter = 5 * time.Minute
	// proxyWait is the wait if the proxy cannot be used.
	proxyWait = 30 * time.Second
)

// receiver runs the deliveries to all endpoints.
type receiver struct {
	lookup    func(ctx context.Context, id string) (Endpoint, error)
	options   Options
	transport http.RoundTripper
	outages   outages
}

// run sends a delivery, and decides what follows a failure.
//
// Retries alone would send the whole backlog of a dead endpoint again and again. So a failure returns
// waybill.Defer, which postpones all deliveries of the endpoint. But an answer such as 400 or 500 can also be
// caused by one payload, and that must not stop the others. So such an answer defers only if the endpoint is
// down, and not twice in a row for a delivery. Its backoff then grows, and later deliveries get their turn.
func (r *receiver) run(ctx context.Context, d *waybill.Delivery) error {
	endpoint, err := r.lookup(ctx, d.Target)
	if errors.Is(err, ErrDeleted) {
		r.outages.end(d.Target)
		return r.notSent()
	}
	if err != nil {
		err = fmt.Errorf("look up the endpoint: %w", err)
		if !waybill.IsCancel(err) && ((isLastAttempt(d) && !r.keepsAttempt(d, err)) || waybill.IsPermanent(err)) {
			return r.giveUp(ctx, d, err)
		}
		return err
	}

	answer, err := r.send(ctx, d, endpoint)
	if err == nil {
		r.outages.end(d.Target)
		return nil
	}
	if ctx.Err() != nil { // the worker has ended the run, so the endpoint is not at fault
		if isLastAttempt(d) { // GiveUp has no time left, so the delivery must stay owed
			return fmt.Errorf("%w: %w", err, waybill.Defer(giveUpAgainAfter))
		}
		return err
	}
	if errors.Is(err, post.ErrProxy) {
		return fmt.Errorf("%w: %w", err, waybill.Defer(proxyWait))
	}
	outage := r.outages.add(d.Target, r.longestGap())
	age := d.ClaimedAt.Sub(d.DueAt)
	switch {
	case answer.Status == http.StatusGone, isLastAttempt(d), age >= r.options.GiveUpAfter && r.isDead(ctx, d, outage):
		return r.giveUp(ctx, d, err)
	case isUnavailable(answer.Status), outage.isDown() && d.DeferredAt.IsZero():
		wait := max(outage.pause(age), min(answer.Wait, longestRetryAfter))
		return fmt.Errorf("%s%w: %w", stored.EndpointError, err, waybill.Defer(wait))
	}
	return fmt.Errorf("%s%w", stored.EndpointError, err)
}

// notSent is the failure of a delivery to a disabled endpoint. One that holds back the later events of an ordered flow has
// to stay until someone deals with it, so it doesn't say stored.NotSent.
func (r *receiver) notSent() error {
	text := "not sent, because %w or disabled"
	if r.options.Flow.Ordered && !r.options.Flow.SkipFailed {
		text = "not sent: %w or disabled"
	}
	return waybill.Permanent(fmt.Errorf(stored.EndpointError+text, ErrDeleted))
}

// keepsAttempt reports whether the lookup has asked to wait, and GiveUpAfter can't pass before this run ends.
func (r *receiver) keepsAttempt(d *waybill.Delivery, err error) bool {
	longest := max(d.Lease, r.options.Timeout+functionsTime)
	isInTime := d.DeferredAt.IsZero() || d.ClaimedAt.Add(longest).Sub(d.DeferredAt) < r.options.GiveUpAfter
	return isInTime && (waybill.IsSnooze(err) || waybill.IsUnavailable(err))
}

// longestGap is the most that the time between two failures adds to an outage. A longer gap is the sender's own
// wait, such as a pause or a stopped worker, and the endpoint may have worked in it. So if workers restart often, a
// longer backoff than this delays giving up.
func (r *receiver) longestGap() time.Duration { return r.options.GiveUpAfter / 10 }

// isDead reports whether an endpoint has been failing for GiveUpAfter. This process may have seen only the end of
// the outage, so the delivery's history counts too.
func (r *receiver) isDead(ctx context.Context, d *waybill.Delivery, seen outage) bool {
	st := store.From(ctx)
	if seen.isDown() && seen.length < r.options.GiveUpAfter && st != nil {
		// After an error the delivery stays owed, and its next run asks again.
		runs, _ := st.History(ctx, store.HistoryFilter{Delivery: d.ID, Limit: -1})
		var recorded outage
		for _, run := range slices.Backward(runs) {
			if run.EndedAt.After(d.DueAt) && strings.HasPrefix(run.Error, stored.EndpointError) { // a retry moves DueAt
				recorded.add(run.EndedAt, r.longestGap())
			}
		}
		recorded.add(d.ClaimedAt, r.longestGap())
		seen.length = r.outages.lengthen(d.Target, recorded.length)
	}
	return seen.isDown() && seen.length >= r.options.GiveUpAfter
}

func (r *receiver) send(ctx context.Context, d *waybill.Delivery, endpoint Endpoint) (post.Answer, error) {
	if len(endpoint.Secrets) == 0 {
		return post.Answer{}, errors.New("the secret is missing: create one with webhooks.NewSecret")
	}
	sender, err := post.New(post.Config{
		URL: endpoint.URL, Sign: endpoint.Secrets, Timeout: r.options.Timeout, Transport: r.transport, Outside: true,
	})
	if err != nil {
		return post.Answer{}, err
	}
	return sender.Send(ctx, d)
}

// isUnavailable reports whether a status concerns the whole endpoint. It is 0 if there was no answer.
func isUnavailable(status int) bool {
	switch status {
	case 0, http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	return false
}

func isLastAttempt(d *waybill.Delivery) bool { return d.Attempt >= d.MaxAttempts }

// giveUp calls the application before the failure is recorded. So a crash repeats the call, and cannot lose it.
func (r *receiver) giveUp(ctx context.Context, d *waybill.Delivery, cause error) error {
	if r.options.GiveUp != nil {
		if err := r.options.GiveUp(ctx, d.Target, cause); err != nil {
			// Only the texts, because a Permanent in one of these errors would end the delivery.
			return fmt.Errorf("%v; GiveUp failed: %v: %w", cause, err, waybill.Defer(giveUpAgainAfter))
		}
	}
	return waybill.Permanent(fmt.Errorf("given up: %w", cause))
}
