package waybilltest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/waybilltest"
)

type reading int

var errNegative = errors.New("the reading is negative")

func readings(calls *[][]reading) *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[reading](reg, "reading")
	waybill.OnMany(reg, "store", func(ctx context.Context, all []reading) error {
		*calls = append(*calls, all)
		failed := map[int]error{}
		for i, r := range all {
			if r < 0 {
				failed[i] = errNegative
			}
		}
		return waybill.Except(ctx, failed)
	}, waybill.Options{Delay: time.Hour, MaxAttempts: 1})
	return reg
}

func TestRunMany(t *testing.T) {
	t.Parallel()
	reg := readings(new([][]reading))
	if got := waybilltest.RunMany[reading](t, reg, "store", 1, -2, 3); !slices.Equal(got, []error{nil, errNegative, nil}) {
		t.Errorf("RunMany returned %v", got)
	}
	if err := waybilltest.Run(t, reg, "store", reading(-1)); err != errNegative {
		t.Errorf("Run returned %v", err)
	}
}

func TestDeliverMany(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(*testing.T, *waybill.Registry) store.Store{
		"sqlite": func(t *testing.T, reg *waybill.Registry) store.Store { return waybilltest.SQLite(t, reg) },
		"postgres": func(t *testing.T, reg *waybill.Registry) store.Store {
			st, _ := waybilltest.Postgres(t, services.Pool(t, services.Postgres(t)), reg)
			return st
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			var calls [][]reading
			st := open(t, readings(&calls))
			for _, r := range []reading{1, -2, 3} {
				waybilltest.Deliver(t, st)
				if _, err := st.FireAll(t.Context(), r); err != nil {
					t.Fatal(err)
				}
				waybilltest.Advance(t, st, 21*time.Minute)
			}
			got := waybilltest.Deliver(t, st)
			if got != (waybilltest.Delivered{Succeeded: 2, Failed: 1}) || fmt.Sprint(calls) != "[[1 -2 3]]" {
				t.Errorf("%+v after the calls %v", got, calls)
			}
		})
	}
}

func TestDeliverCountsAFailedCallOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		reg, result := waybill.NewRegistry("shop"), errors.New("the destination is down")
		waybill.Declare[reading](reg, "reading")
		waybill.OnMany(reg, "store", func(context.Context, []reading) error { return result })
		st := waybilltest.SQLite(t, reg)
		if _, err := st.FireAll(t.Context(), slices.Repeat([]any{reading(1)}, 10)...); err != nil {
			t.Fatal(err)
		}
		if got := waybilltest.Deliver(t, st); got != (waybilltest.Delivered{Retried: 1}) {
			t.Errorf("the failed call counts as %+v", got)
		}
		result = nil
		waybilltest.Advance(t, st, 3*time.Second)
		if got := waybilltest.Deliver(t, st); got != (waybilltest.Delivered{Succeeded: 10}) {
			t.Errorf("after the backoff, the counts are %+v", got)
		}
	})
}

func TestExceptAddsUpAndNeverLosesAFailure(t *testing.T) {
	t.Parallel()
	reg := waybill.NewRegistry("shop")
	waybill.Declare[reading](reg, "reading")
	var kept context.Context
	waybill.OnMany(reg, "store", func(ctx context.Context, all []reading) error {
		kept = ctx
		var checking sync.WaitGroup
		for i, r := range all {
			if r < 0 {
				checking.Go(func() { _ = waybill.Except(ctx, map[int]error{i: errNegative}) })
			}
		}
		checking.Wait()
		return waybill.Except(ctx, map[int]error{0: nil})
	})
	if got := waybilltest.RunMany[reading](t, reg, "store", -1, 2, -3); !slices.Equal(got, []error{errNegative, nil, errNegative}) {
		t.Errorf("RunMany returned %v", got)
	}
	for _, ctx := range []context.Context{t.Context(), kept} {
		if err := waybill.Except(ctx, map[int]error{0: waybill.Permanent(errNegative)}); err == nil || waybill.IsPermanent(err) {
			t.Errorf("outside a call, Except returned %v", err)
		}
	}
}
