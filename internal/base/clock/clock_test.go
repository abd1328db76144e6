package clock

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
		defer cancel()
		signal, began := NewSignal(), time.Now()
		signal.Send()
		signal.Send()
		if !signal.Wait(ctx, time.Minute) || time.Since(began) != 0 {
			t.Errorf("the signal ended the wait after %s", time.Since(began))
		}
		if !signal.Wait(ctx, time.Minute) || time.Since(began) != time.Minute {
			t.Errorf("the second wait ended after %s, want its limit", time.Since(began))
		}
		if Sleep(ctx, time.Minute) || time.Since(began) != 90*time.Second {
			t.Errorf("Sleep ended after %s, want false at the end of its context", time.Since(began))
		}
	})
}

func TestOnlyEarliestSetIgnoresTheZeroTime(t *testing.T) {
	var zero time.Time
	early, late := time.Unix(1, 0), time.Unix(2, 0)
	if got := Earliest(late, zero, early); !got.IsZero() {
		t.Errorf("Earliest is %s", got)
	}
	if got := EarliestSet(late, zero, early); !got.Equal(early) {
		t.Errorf("EarliestSet is %s", got)
	}
	if got := Latest(early, late, zero); !got.Equal(late) {
		t.Errorf("Latest is %s", got)
	}
}
