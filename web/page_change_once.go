package web

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/store"
)

// A double click, a reload or a script's retry sends a confirmation again, possibly to another process. So each preview has
// a token, and the request that confirms it first fires an event with the token in its dedupe key. Only one request can do
// that. It then stores its answer in a second event, which the others wait for.

var tokenParam = textParam("token")

const (
	confirmationEvent = stored.OwnPrefix + "confirmation"
	// confirmationKeep also applies if the store's retention is shorter, or if the confirmed action is a prune.
	confirmationKeep = 7 * 24 * time.Hour
	// answerWait is how long a repeated request waits for the first one.
	answerWait = 30 * time.Second
	answerPoll = 200 * time.Millisecond
)

// firstAnswer is the result of the request that has used a token.
type firstAnswer struct {
	Form   string      `json:"form"` // the digest of its parameters
	Change *changeData `json:"change,omitempty"`
	Status int         `json:"status,omitempty"`
	Error  string      `json:"error,omitempty"`
}

// once calls do, unless an earlier request has confirmed the same preview. It then returns that one's answer.
func (r *request) once(ctx context.Context, do func() (*changeData, error)) (*changeData, error) {
	if tokenParam.of(r) == "" {
		return do()
	}
	// Another user may not be allowed to see the answer.
	key := confirmationEvent + " " + digest(fmt.Sprintf("%q %q %q", r.User.Name, r.view.action.name, tokenParam.of(r)))
	form := digest(r.Form.Encode())
	r.Form.Set(tokenParam.name, rand.Text()) // for the form that follows a refusal
	fire := func(dedupeKey string, answer firstAnswer) ([]int64, error) {
		payload, _ := json.Marshal(answer) // cannot fail on text and numbers
		return r.unconcealed.FireAll(ctx, waybill.Envelope{
			Event: waybill.Event{Name: confirmationEvent, Payload: payload}, DedupeKey: dedupeKey, CorrelationID: key, Keep: confirmationKeep,
		})
	}
	switch ids, err := fire(key, firstAnswer{}); {
	case errors.Is(err, waybill.ErrDuplicate) && len(ids) == 1:
		return r.awaitAnswer(ctx, form, store.EventFilter{Name: confirmationEvent, CorrelationID: key, After: ids[0], Limit: 1})
	case err != nil:
		return nil, fmt.Errorf("record the confirmation: %w", err)
	}
	change, err := do()
	answer := firstAnswer{Form: form, Change: change}
	if err != nil {
		answer.Status, answer.Error = statusOf(err), err.Error()
	}
	if _, err := fire("", answer); err != nil {
		r.Logger.Warn("the answer to a confirmation is not recorded", "action", r.view.action.name, "error", err)
	}
	return change, err
}

func (r *request) awaitAnswer(ctx context.Context, form string, filter store.EventFilter) (*changeData, error) {
	for end := time.Now().Add(answerWait); time.Now().Before(end) && ctx.Err() == nil; clock.Sleep(ctx, answerPoll) {
		found, err := r.unconcealed.Events(ctx, filter)
		if err != nil {
			return nil, fmt.Errorf("this was already confirmed, but its result can't be read: %w", err)
		}
		if len(found) == 0 {
			continue
		}
		var answer firstAnswer
		if json.Unmarshal(found[0].Payload, &answer) != nil { // a prune has deleted the payload
			break
		}
		return answer.repeated(form, found[0].RecordedAt)
	}
	return nil, fail(http.StatusConflict, "this was already confirmed, so it wasn't repeated: it may still be running, "+
		"and the page Actions shows what it has changed")
}

// repeated says when the answer was given, because the store may look different by now.
func (a firstAnswer) repeated(form string, at time.Time) (*changeData, error) {
	const again = "to try again, start with a new preview"
	confirmed := "this preview was confirmed at " + at.UTC().Format(time.DateTime) + " UTC"
	switch {
	case a.Form != form:
		return nil, fail(http.StatusConflict, "%s with other values, so nothing has changed now: %s", confirmed, again)
	case a.Change == nil:
		return nil, fail(a.Status, "%s, and failed then (%s): %s", confirmed, a.Error, again)
	}
	a.Change.Text += "; that was the result when " + confirmed + ", and it wasn't repeated"
	return a.Change, nil
}
