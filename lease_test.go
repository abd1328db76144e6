package waybill_test

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/waybill-go/waybill"
)

// leasedRow is a store with one row, which a worker takes for a minute.
type leasedRow struct {
	waybill.Rows
	lease  time.Duration
	answer func(ctx context.Context, after time.Duration) (held bool, err error) // to Extend

	start    time.Time
	extended []time.Duration // when Extend was called
}

func (r *leasedRow) Take(_ context.Context, request waybill.TakeRequest) ([]*waybill.Delivery, error) {
	return []*waybill.Delivery{{ID: request.Messages[0].DeliveryID, ClaimedBy: request.Worker, ClaimedAt: noon, Lease: r.lease}}, nil
}

func (r *leasedRow) Extend(ctx context.Context, claim waybill.Message, lease time.Duration) (bool, error) {
	if claim.ClaimedBy != "worker" || lease != r.lease {
		return false, errors.New("wrong arguments")
	}
	after := time.Since(r.start)
	r.extended = append(r.extended, after)
	return r.answer(ctx, after)
}

// take returns the lease of the row.
func (r *leasedRow) take(t *testing.T) *waybill.Lease {
	t.Helper()
	r.start = time.Now()
	taken, err := waybill.Take(t.Context(), r, waybill.TakeRequest{Worker: "worker", Messages: []waybill.Message{claimed(1)}})
	if err != nil {
		t.Fatal(err)
	}
	return taken[0].Lease
}

// wantEnd waits for the end of a context.
func wantEnd(t *testing.T, ctx context.Context, start time.Time, after time.Duration, cause error) {
	t.Helper()
	<-ctx.Done()
	if got := time.Since(start); got != after || !errors.Is(context.Cause(ctx), cause) {
		t.Errorf("the context ended after %s because of %v, want %s and %v", got, context.Cause(ctx), after, cause)
	}
}

// TestRunEndsBeforeItsLease so that the receiver has time to return.
func TestRunEndsBeforeItsLease(t *testing.T) {
	t.Parallel()
	for lease, want := range map[time.Duration]time.Duration{
		time.Second: 900 * time.Millisecond, 30 * time.Second: 27 * time.Second, 5 * time.Minute: 295 * time.Second,
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &leasedRow{lease: lease}
			ctx, stop := r.take(t).Context(t.Context())
			defer stop()
			wantEnd(t, ctx, r.start, want, waybill.ErrLeaseLost)
		})
	}
}

func TestRunEndsWithItsParentOrWithStop(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &leasedRow{lease: time.Minute}
		parent, cancel := context.WithCancelCause(t.Context())
		time.AfterFunc(10*time.Second, func() { cancel(waybill.ErrStopping) })
		ctx, stop := r.take(t).Context(parent)
		wantEnd(t, ctx, r.start, 10*time.Second, waybill.ErrStopping)
		stop()

		ctx, stop = r.take(t).Context(t.Context())
		stop()
		time.Sleep(time.Hour)
		if cause := context.Cause(ctx); cause != context.Canceled {
			t.Errorf("the cause is %v an hour after stop", cause)
		}
	})
}

// TestStoppedLeasesAreFreed: a worker runs thousands of deliveries within one lease, and
// their timers must not keep them in memory.
func TestStoppedLeasesAreFreed(t *testing.T) {
	t.Parallel()
	r := &leasedRow{lease: time.Hour}
	leases := make([]weak.Pointer[waybill.Lease], 100)
	for i := range leases {
		lease := r.take(t)
		_, stop := lease.Context(t.Context())
		stop()
		leases[i] = weak.Make(lease)
	}
	inUse := func() int {
		runtime.GC()
		return len(slices.DeleteFunc(slices.Clone(leases), func(p weak.Pointer[waybill.Lease]) bool { return p.Value() == nil }))
	}
	for tries := 0; tries < 1000 && inUse() > 10; tries++ {
		time.Sleep(10 * time.Millisecond)
	}
	if n := inUse(); n > 10 {
		t.Errorf("%d of 100 stopped leases are still in memory", n)
	}
}

// TestLeasesFrom80SecondsOutlastAMinute begins an outage just before the first extension.
func TestLeasesFrom80SecondsOutlastAMinute(t *testing.T) {
	t.Parallel()
	for length := 80 * time.Second; length <= 5*time.Minute; length += 5 * time.Second {
		synctest.Test(t, func(t *testing.T) {
			r := &leasedRow{lease: length}
			r.answer = func(_ context.Context, after time.Duration) (bool, error) {
				if after <= r.extended[0]+time.Minute {
					return false, errors.New("connection refused")
				}
				return true, nil
			}
			lease := r.take(t)
			ctx, stop := lease.Context(t.Context())
			time.AfterFunc(2*length, stop)
			lease.Keep(ctx, r, func(error) {})
			if errors.Is(context.Cause(ctx), waybill.ErrLeaseLost) {
				t.Errorf("a lease of %s is lost after extensions at %v", length, r.extended)
			}
			if length >= 2*time.Minute && r.extended[0] != length/3 {
				t.Errorf("a lease of %s is extended after %s, want a third", length, r.extended[0])
			}
		})
	}
}

func TestKeepExtendsTheLease(t *testing.T) {
	t.Parallel()
	down := errors.New("connection refused")
	seconds := func(list ...time.Duration) []time.Duration {
		for i := range list {
			list[i] *= time.Second
		}
		return list
	}
	for _, c := range []struct {
		name   string
		answer func(ctx context.Context, after time.Duration) (bool, error)
		after  time.Duration
		cause  error
		first  []time.Duration // calls of Extend
	}{
		{"every third of the lease", func(context.Context, time.Duration) (bool, error) { return true, nil },
			5 * time.Minute, context.Canceled, seconds(20, 40, 60, 80)},
		{"another claim holds the row", func(_ context.Context, after time.Duration) (bool, error) { return after < time.Minute, nil },
			time.Minute, waybill.ErrLeaseLost, seconds(20, 40, 60)},
		{"the database is down", func(context.Context, time.Duration) (bool, error) { return false, down },
			55 * time.Second, waybill.ErrLeaseLost, seconds(20, 25, 30, 35, 40, 45, 50)},
		{"the database hangs", func(ctx context.Context, after time.Duration) (bool, error) {
			if after < 30*time.Second {
				return true, nil
			}
			<-ctx.Done()
			return false, ctx.Err()
		}, 75 * time.Second, waybill.ErrLeaseLost, seconds(20, 40)},
		{"the database is down for a short time", func(_ context.Context, after time.Duration) (bool, error) {
			if after < 50*time.Second {
				return false, down
			}
			return true, nil
		}, 5 * time.Minute, context.Canceled, seconds(20, 25, 30, 35, 40, 45, 50, 70, 90)},
		{"a slow answer does not make the lease longer", func(_ context.Context, after time.Duration) (bool, error) {
			if after > 20*time.Second {
				return false, down
			}
			time.Sleep(30 * time.Second)
			return true, nil
		}, 75 * time.Second, waybill.ErrLeaseLost, seconds(20, 70)},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				r := &leasedRow{lease: time.Minute, answer: c.answer}
				lease := r.take(t)
				ctx, stop := lease.Context(t.Context())
				time.AfterFunc(5*time.Minute, stop)
				reports := 0
				lease.Keep(ctx, r, func(err error) {
					if reports++; err != nil && err != down && !errors.Is(err, waybill.ErrLeaseLost) {
						t.Errorf("reported %v, want the store's error as it is", err)
					}
				})
				wantEnd(t, ctx, r.start, c.after, c.cause)
				if len(r.extended) < len(c.first) || !slices.Equal(r.extended[:len(c.first)], c.first) {
					t.Errorf("the lease was extended after %v, want %v", r.extended, c.first)
				}
				if missing := len(r.extended) - reports; missing < 0 || missing > 1 { // the last one can end the run
					t.Errorf("%d reports for %d extensions", reports, len(r.extended))
				}
			})
		})
	}
}
