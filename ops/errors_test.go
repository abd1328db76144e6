package ops_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"reflect"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// withKeys runs a test on each store. Its receiver crm has keys, and deliveries that are failed and pending.
func withKeys(t *testing.T, test func(t *testing.T, st store.Store)) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) {
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{
			Key: "crm", Event: "order.placed", Run: func(context.Context, *waybill.Delivery) error { return nil },
			Targets: func(context.Context, *waybill.Event) ([]waybill.Target, error) {
				return []waybill.Target{{Name: "acme"}}, nil
			},
		})
		st := db.Open(reg)
		fireOrders(t, st, 2)
		endDue(t, st, "crm", failed)
		fireOrders(t, st, 2)
		test(t, st)
	})
}

// errorOf calls a function of package ops, and returns its last result.
func errorOf(t *testing.T, st store.Store, function any, args ...any) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	var in []reflect.Value
	for _, arg := range append([]any{t.Context(), st}, args...) {
		in = append(in, reflect.ValueOf(arg))
	}
	out := reflect.ValueOf(function).Call(in)
	err, _ = out[len(out)-1].Interface().(error)
	return err
}

func isInputError(err error) bool {
	_, wrong := errors.AsType[*ops.InputError](err)
	return wrong
}

func TestLimitsAreRefusedOnlyIfNegative(t *testing.T) {
	withKeys(t, func(t *testing.T, st store.Store) {
		for _, limit := range []int{math.MinInt, -1, 0, math.MaxInt32, math.MaxInt - 1, math.MaxInt} {
			filter := store.Filter{Receiver: "crm", Limit: limit}
			incoming := ops.IncomingFilter{Failed: true, Limit: limit}
			for name, call := range map[string][]any{
				"List":           {ops.List, filter},
				"FindEvents":     {ops.FindEvents, store.Search{Path: []string{"id"}, Limit: limit}, false},
				"DueTimes":       {ops.DueTimes, "default", limit},
				"ListIncoming":   {ops.ListIncoming, incoming, false},
				"RetryIncoming":  {ops.RetryIncoming, incoming, byAnn},
				"DeleteIncoming": {ops.DeleteIncoming, incoming, byAnn},
				"Retry":          {ops.Retry, filter, ops.Action{DryRun: true}},
				"Cancel":         {ops.Cancel, filter, ops.Action{DryRun: true}},
				"Replay":         {ops.Replay, "crm", store.EventFilter{Limit: limit}, byAnn},
				"Prune":          {ops.Prune, time.Hour, limit, byAnn},
			} {
				err := errorOf(t, st, call[0], call[1:]...)
				if name == "FindEvents" && err == nil { // a negative limit has always returned all
					continue
				}
				if (limit < 0 && !isInputError(err)) || (limit >= 0 && err != nil) {
					t.Errorf("%s with the limit %d: %T %v", name, limit, err, err)
				}
			}
			for _, function := range []any{ops.Oldest, console.CountByStatus} { // they ignore it
				if err := errorOf(t, st, function, filter); err != nil {
					t.Errorf("%T with the limit %d: %v", function, limit, err)
				}
			}
		}
	})
}

func TestWrongInputHasItsType(t *testing.T) {
	withKeys(t, func(t *testing.T, st store.Store) {
		limit := func(values ops.LimitValues) ops.LimitRequest {
			return ops.LimitRequest{Receiver: "crm", LimitValues: values}
		}
		for name, call := range map[string][]any{
			"negative pause":        {ops.Pause, store.PauseRequest{Lane: "default", Reason: "x", For: -1}},
			"negative pause of key": {ops.PauseKey, "crm", "acme", time.Duration(-1), byAnn},
			"negative keep":         {ops.Prune, time.Duration(-1), 0, byAnn},
			"negative chunk":        {ops.PruneInBatches, time.Hour, 0, -1, byAnn},
			"huge chunk":            {ops.PruneInBatches, time.Hour, 0, math.MaxInt, byAnn},
			"burst without rate":    {ops.SetLimit, limit(ops.LimitValues{Burst: new(3)}), byAnn},
			"negative concurrency":  {ops.SetLimit, limit(ops.LimitValues{Concurrency: new(-1)}), byAnn},
			"rate is no number":     {ops.SetLimit, limit(ops.LimitValues{Rate: new(math.NaN())}), byAnn},
			"negative quiet time":   {ops.LastSuccesses, time.Duration(-1)},
			"unknown receiver":      {ops.Limits, "cmr"},
		} {
			if err := errorOf(t, st, call[0], call[1:]...); !isInputError(err) {
				t.Errorf("%s: %T %v", name, err, err)
			}
		}
	})
}

// SQLite accepts such texts, and finds nothing. PostgreSQL refuses them.
func TestOddTextIsNoFailureOfTheStore(t *testing.T) {
	withKeys(t, func(t *testing.T, st store.Store) {
		long := ""
		for range 400 { // it cannot be compressed for an index
			long += rand.Text()
		}
		for _, text := range []string{"a\x00b", "a\xffb", long} {
			action := ops.Action{By: text, Reason: text}
			calls := [][]any{
				{ops.FindEvents, store.Search{Path: []string{text}}, false},
				{ops.FindEvents, store.Search{Path: []string{"id"}, Value: text}, false},
				{ops.FindEvents, store.Search{Headers: text}, false},
				{ops.FindTask, text},
				{console.FindNames, text},
				{ops.FailedBetween, text, "refused", time.Time{}, time.Time{}},
				{ops.FailedBetween, "crm", text, time.Time{}, time.Time{}},
				{ops.Limits, text},
				{console.LaneOrReceiver, text},
				{ops.DueTimes, text, 1},
				{ops.Paused, text},
				{ops.Replay, "crm", store.EventFilter{Name: text}, action},
				{ops.Replay, "crm", store.EventFilter{CorrelationID: text}, action},
				{ops.Pause, store.PauseRequest{Lane: "default", By: text, Reason: text, Cause: text}},
				{ops.Resume, text, text, action},
				{ops.PauseKey, "crm", text, time.Hour, action},
				{ops.SetLimit, ops.LimitRequest{Receiver: "crm", Target: text, LimitValues: ops.LimitValues{Rate: new(1.0)}}, action},
				{ops.PauseSchedule, text, time.Hour, action},
				{ops.Dismiss, "removed", text, action},
				{ops.DismissUnmatched, text, true, action},
				{ops.Remove, text, action},
				{ops.Unsubscribe, text, action},
			}
			for _, filter := range []store.Filter{{Receiver: text}, {Target: text}, {Event: text}, {Error: text}, {TaskType: text}} {
				calls = append(calls, []any{ops.Retry, filter, action}, []any{ops.Cancel, filter, action},
					[]any{ops.List, filter}, []any{ops.Oldest, filter}, []any{console.CountByStatus, filter})
			}
			for _, call := range calls {
				err := errorOf(t, st, call[0], call[1:]...)
				if err != nil && !errors.As(err, new(*input.Error)) { // both InputError and NotFoundError wrap one
					t.Errorf("%T with %.5q: %.200v", call[0], text, err)
				}
			}
		}
	})
}
