package web

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/stored"
	"github.com/waybill-go/waybill/internal/text/secrets"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// concealed is the store of one request of a user who may not see payloads. It hides headers, and
// what errors and answers quote of their event. Use causes in place of Errors.
//
// Hiding the payload alone is not enough, because a destination often quotes the request in its error.
// Package ops puts errors into many sentences, and shortens them, so the finished page cannot be cleaned.
// So the store that ops reads from compares each text with its event, and hides the parts that they share.
type concealed struct {
	store.Store
	port.Driver // otherwise package ops would use that of the inner store
	texts       *concealedTexts
	hid         bool // a text has changed
}

func (d *dashboard) conceal() *concealed {
	return &concealed{Store: d.Store, Driver: port.Of(d.Store).Driver, texts: &d.texts}
}

// concealedTexts remembers results, so that a repeated error costs one read of a payload.
type concealedTexts struct {
	mu     sync.Mutex
	byText map[string]string
}

const (
	rememberedTexts = 5000
	comparedPayload = 1 << 20 // bytes; errors of larger payloads are hidden whole
)

func (t *concealedTexts) get(text string) (shown string, known bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	shown, known = t.byText[text]
	return shown, known
}

func (t *concealedTexts) put(text, shown string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byText == nil || len(t.byText) >= rememberedTexts {
		t.byText = map[string]string{}
	}
	t.byText[text] = shown
}

// origin is the event that a text can quote, or else a filter for the delivery with the text.
type origin struct {
	event    int64
	delivery store.Filter
}

// hide changes texts. It leaves only the HTTP status if their event cannot be read.
func (c *concealed) hide(ctx context.Context, from origin, texts ...*string) {
	for _, text := range texts {
		status := httpStatusIn(*text)
		if *text == status {
			continue
		}
		shown, known := c.texts.get(*text)
		if !known {
			shown = strings.TrimSpace(status + " " + secrets.Hidden)
			if event := c.eventOf(ctx, from); event != nil && event.Payload != nil {
				if len(event.Payload) <= comparedPayload {
					shown = withoutCopies(*text, event)
				}
				c.texts.put(*text, shown)
			}
		}
		c.hid = c.hid || shown != *text
		*text = shown
	}
}

func withoutCopies(text string, event *waybill.Event) string {
	// Package ops finds problems by these marks.
	for _, mark := range []string{store.NotRun, "deferred for ", stored.EndpointError} {
		if before, after, found := strings.Cut(text, mark); found {
			return withoutCopies(before, event) + mark + withoutCopies(after, event)
		}
	}
	return secrets.HideCopies(text, append(slices.Collect(maps.Values(event.Headers)), string(event.Payload))...)
}

var statusCode = regexp.MustCompile(`\b[1-5]\d\d\b`)

// httpStatusIn returns a part such as "200 OK", or "".
func httpStatusIn(text string) string {
	for _, digits := range statusCode.FindAllString(text, -1) {
		code, _ := strconv.Atoi(digits)
		if name := http.StatusText(code); name != "" && strings.Contains(text, digits+" "+name) {
			return digits + " " + name
		}
	}
	return ""
}

func (c *concealed) eventOf(ctx context.Context, from origin) *waybill.Event {
	if from.event == 0 {
		from.delivery.Limit = 1
		found, err := c.Store.Deliveries(ctx, from.delivery)
		if err != nil || len(found) == 0 || from.delivery.Error != "" && found[0].LastError != from.delivery.Error {
			return nil
		}
		from.event = found[0].EventID
	}
	events, err := c.Store.Events(ctx, store.EventFilter{IDs: []int64{from.event}})
	if err != nil || len(events) == 0 {
		return nil
	}
	return events[0]
}

// Deliveries matches Filter.Error with the shown text, because a search would reveal the rest.
func (c *concealed) Deliveries(ctx context.Context, filter store.Filter) (found []store.Delivery, err error) {
	filter.Limit = cmp.Or(filter.Limit, 100)
	for {
		page, err := c.Store.Deliveries(ctx, filter)
		if err != nil {
			return nil, err
		}
		for _, d := range page {
			whole := d.LastError
			c.hide(ctx, origin{event: d.EventID}, &d.LastError, &d.Answer)
			if d.LastError == whole || strings.Contains(d.LastError, filter.Error) {
				found = append(found, d)
			}
			if len(found) == filter.Limit {
				return found, nil
			}
			filter.Before = d.ID
		}
		if len(page) != filter.Limit {
			return found, nil
		}
	}
}

func (c *concealed) Matching(ctx context.Context, filter store.Filter) (int, error) {
	if filter.Error == "" {
		return c.Store.Matching(ctx, filter)
	}
	filter.Limit = -1
	found, err := c.Deliveries(ctx, filter)
	return len(found), err
}

func (c *concealed) History(ctx context.Context, filter store.HistoryFilter) ([]store.Attempt, error) {
	all, err := c.Store.History(ctx, filter)
	for i := range all {
		c.hide(ctx, origin{event: all[i].EventID}, &all[i].Error, &all[i].Answer)
	}
	return all, err
}

// causes is ops.Errors. It groups the whole texts, so that it reads one payload for each cause.
func (c *concealed) causes(ctx context.Context, since time.Time) ([]ops.Cause, error) {
	all, err := ops.Errors(ctx, c.Store, since)
	for i, cause := range all {
		c.hide(ctx, origin{delivery: store.Filter{IDs: []int64{cause.Delivery}}}, &all[i].Error)
		if cause.Pause != nil {
			all[i].Pause = new(c.pause(ctx, *cause.Pause))
		}
	}
	return all, err
}

// wholeError returns the error of a delivery that the user sees as shown.
func (c *concealed) wholeError(ctx context.Context, delivery int64, shown string) (string, error) {
	attempts, err := c.Store.History(ctx, store.HistoryFilter{Delivery: delivery})
	for _, attempt := range attempts {
		text := attempt.Error
		c.hide(ctx, origin{event: attempt.EventID}, &text)
		if slices.Equal(strings.Fields(text), strings.Fields(shown)) { // forms change line breaks
			return attempt.Error, nil
		}
	}
	return "", cmp.Or(err, fail(http.StatusNotFound, "delivery %d has no such error: read the errors again", delivery))
}

func (c *concealed) Counts(ctx context.Context) ([]store.Count, error) {
	all, err := c.Store.Counts(ctx)
	for i, count := range all {
		filter := store.Filter{Receiver: count.Receiver, Status: count.Status, Error: count.LastError}
		c.hide(ctx, origin{delivery: filter}, &all[i].LastError)
	}
	return all, err
}

func (c *concealed) Pauses(ctx context.Context) ([]store.Pause, error) {
	all, err := c.Store.Pauses(ctx)
	for i := range all {
		all[i] = c.pause(ctx, all[i])
	}
	return all, err
}

// pause conceals the error that a worker gives as its reason.
func (c *concealed) pause(ctx context.Context, pause store.Pause) store.Pause {
	if pause.Cause == store.Throttled {
		var id int64
		_, _ = fmt.Sscanf(pause.Reason, "delivery %d:", &id) // without it, the whole reason is hidden
		c.hide(ctx, origin{delivery: store.Filter{IDs: []int64{id}}}, &pause.Reason)
	}
	return pause
}

func (c *concealed) IncomingRows(ctx context.Context, filter port.IncomingFilter) ([]port.IncomingRow, error) {
	all, err := c.Driver.IncomingRows(ctx, filter)
	for i, row := range all {
		switch {
		case row.Error == "":
		case max(len(row.Payload), len(row.Headers)) >= wholeIncoming:
			all[i].Error = secrets.Hidden
		default:
			all[i].Error = secrets.HideCopies(row.Error, row.Payload, row.Headers)
		}
		c.hid = c.hid || all[i].Error != row.Error
	}
	return all, err
}

// wholeIncoming is the length below which a store has not cut a text of an incoming row. It cuts at 2,000 bytes,
// and not inside a character.
const wholeIncoming = 2000 - utf8.UTFMax

// IncomingState takes the error from its row, because only that has the payload.
func (c *concealed) IncomingState(ctx context.Context) (port.IncomingState, error) {
	state, err := c.Driver.IncomingState(ctx)
	if state.Error == "" {
		return state, err
	}
	state.Error = ""
	oldest, err := c.IncomingRows(ctx, port.IncomingFilter{Failed: true, Limit: 1})
	if len(oldest) > 0 {
		state.Error = oldest[0].Error
	}
	return state, err
}

// searchedError is in the filter of a recorded action, which all users see.
var searchedError = regexp.MustCompile(`"error":"(?:[^"\\]|\\.)*"`)

func (c *concealed) Events(ctx context.Context, filter store.EventFilter) ([]*waybill.Event, error) {
	all, err := c.Store.Events(ctx, filter)
	for _, event := range all {
		for name, value := range event.Headers {
			event.Headers[name] = shownHeader(name, value)
		}
		if event.Name == "waybill.action" {
			event.Payload = searchedError.ReplaceAll(event.Payload, []byte(`"error":"`+secrets.Hidden+`"`))
		}
	}
	return all, err
}

// shownHeader returns what all users may see of a header.
func shownHeader(name, value string) string {
	switch name {
	case "traceparent":
		return value
	case stored.AsynqHeader: // package ops names a task by these two; the rest has the task's own headers
		var task struct {
			ID   string `json:"id"`
			Type string `json:"type"`
		}
		if json.Unmarshal([]byte(value), &task) == nil {
			shown, _ := json.Marshal(task) // cannot fail on text
			return string(shown)
		}
	}
	return secrets.Hidden
}
