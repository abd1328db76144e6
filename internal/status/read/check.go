package read

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// CheckLimit refuses a negative limit.
func CheckLimit(limit int) error {
	if limit < 0 {
		return input.Errorf("the limit %d is negative: use 1 or more, or omit it", limit)
	}
	return nil
}

// CheckNames returns an error if a filter names what does not exist, because that is why it
// selects nothing.
func CheckNames(ctx context.Context, st store.Store, filter store.Filter) error {
	if filter.Receiver != "" {
		now, err := OverviewOf(ctx, st)
		if err != nil {
			return err
		}
		if err := checkReceiver(ctx, st, now, filter.Receiver); err != nil {
			return err
		}
	}
	if filter.Event != "" {
		if err := CheckEventName(ctx, st, filter.Event); err != nil {
			return err
		}
	}
	if err := CheckEvents(ctx, st, filter.Events); err != nil {
		return err
	}
	return CheckDeliveries(ctx, st, filter.IDs)
}

// newestEvents is how many events show which names are in use.
const newestEvents = 10_000

// EventsOf returns the names and patterns that a receiver declares.
func EventsOf(receiver *waybill.Receiver) []string {
	return append([]string{receiver.Event}, receiver.Events...)
}

func declaredEvents(registry *waybill.Registry) (names []string) {
	for _, declared := range registry.Receivers("") {
		names = append(names, EventsOf(declared)...)
	}
	return names
}

// EventNames returns the names and patterns that receivers declare or that new events have, sorted.
func EventNames(ctx context.Context, st store.Store) ([]string, error) {
	names := declaredEvents(st.Info().Registry)
	events, err := st.NewestEvents(ctx, newestEvents)
	for _, event := range events {
		names = append(names, event.Name)
	}
	return SortedSet(names), err
}

// CheckEventName returns an error if no receiver and no new event has the name.
func CheckEventName(ctx context.Context, st store.Store, name string) error {
	if slices.Contains(declaredEvents(st.Info().Registry), name) {
		return nil
	}
	known, err := EventNames(ctx, st)
	if err != nil || slices.Contains(known, name) {
		return err
	}
	known = slices.DeleteFunc(known, func(name string) bool { return name == "*" || strings.HasPrefix(name, "waybill.") })
	return input.Errorf("no receiver and no new event has the name %q: "+
		"correct it, or search with since for older events; known names: %s", name, strings.Join(known, ", "))
}

// checkReceiver returns an error if neither this program nor a running process declares the receiver, it has
// no subscription, and no new event has a delivery to it. Its name is then probably misspelled.
func checkReceiver(ctx context.Context, st store.Store, now *Overview, receiver string) error {
	subscriptions, err := Subscriptions(ctx, st)
	if err != nil {
		return err
	}
	known := now.DeclaredKeys()
	for _, subscription := range subscriptions {
		known = append(known, subscription.Receiver)
	}
	if slices.Contains(known, receiver) {
		return nil
	}
	receivers, err := st.NewestReceivers(ctx, 10*newestEvents) // an event can have many deliveries
	if err != nil {
		return err
	}
	for _, name := range receivers {
		key, _ := owedTo(name)
		known = append(known, key)
	}
	if slices.Contains(known, receiver) {
		return nil
	}
	if records, err := owners.Read(ctx, st.Tables()); err == nil && len(records.Linked(receiver)) > 0 {
		return nil // a former name, under which the status also advises retries
	}
	return UnknownReceiver(receiver, SortedSet(known))
}

// CheckDeliveries returns an error if one of the ids has no delivery.
func CheckDeliveries(ctx context.Context, st store.Store, ids []int64) error {
	found := map[int64]bool{}
	for part := range slices.Chunk(ids, PageSize) {
		deliveries, err := st.Deliveries(ctx, store.Filter{IDs: part, Limit: -1})
		if err != nil {
			return err
		}
		for _, delivery := range deliveries {
			found[delivery.ID] = true
		}
	}
	return NotFound("delivery", Where(ids, func(id int64) bool { return !found[id] })...)
}

// CheckEvents returns an error if one of the ids has no event.
func CheckEvents(ctx context.Context, st store.Store, ids []int64) error {
	found := map[int64]bool{}
	for part := range slices.Chunk(ids, PageSize) {
		events, err := st.Events(ctx, store.EventFilter{IDs: part, Limit: -1, NoPayload: true})
		if err != nil {
			return err
		}
		for _, event := range events {
			found[event.ID] = true
		}
	}
	return NotFound("event", Where(ids, func(id int64) bool { return !found[id] })...)
}

// NotFound returns the error for ids that do not exist, or nil without ids.
func NotFound(what string, ids ...int64) error {
	if len(ids) == 0 {
		return nil
	}
	which := fmt.Sprint(ids[0])
	if len(ids) > 1 {
		which += ", and " + words.Count(len(ids)-1, "other is", "others are") + " missing too"
	}
	const remedy = "correct the id; by default, events are deleted 30 days after their last delivery has finished"
	return input.NotFoundf("there is no %s %s: %s", what, which, remedy)
}

// UnknownReceiver returns the error for a receiver that is not declared.
func UnknownReceiver(receiver string, known []string) error {
	if len(known) == 0 {
		return input.Errorf("there is no %s, because no running process declares one: start a relay or a worker",
			quotedReceiver(receiver))
	}
	return input.Errorf("there is no %s: use one of %s",
		quotedReceiver(receiver), strings.Join(phrase.ShownNames(known), ", "))
}

// quotedReceiver names a receiver or a queue in an error about what an operator has typed.
func quotedReceiver(key string) string {
	if queue := stored.AsynqQueue(key); queue != "" {
		return fmt.Sprintf("queue %q", queue)
	}
	return fmt.Sprintf("receiver %q", key)
}

// UnknownLane returns the error for a lane that is not declared.
func UnknownLane(lane string, known []string) error {
	return input.NotFoundf("there is no lane %q: use one of %s", lane, strings.Join(known, ", "))
}

// CheckPeriod refuses a period that ends before it begins, because its empty result would look like a fact.
func CheckPeriod(since, until time.Time) error {
	if !until.IsZero() && until.Before(since) {
		return input.Errorf("the period ends at %s UTC, before it begins at %s UTC: correct since or until",
			until.UTC().Format(time.DateTime), since.UTC().Format(time.DateTime))
	}
	return nil
}
