package memstore

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/store"
)

type pauseKey struct{ lane, receiver string }

// keyOfPause returns the same key for a receiver in each lane and under each of its keys.
func (t *statement) keyOfPause(lane, receiver string) pauseKey {
	if receiver == "" {
		return pauseKey{lane: lane}
	}
	return pauseKey{receiver: t.info.Registry.Keys(receiver)[0]}
}

func (s *Store) Pause(ctx context.Context, request store.PauseRequest) (store.Pause, error) {
	if err := request.Check(); err != nil {
		return store.Pause{}, err
	}
	return do(ctx, s, "Pause", request, func(t *statement) (store.Pause, error) {
		key := t.keyOfPause(request.Lane, request.Receiver)
		if err := t.wait(key); err != nil {
			return store.Pause{}, err
		}
		pause := store.Pause{
			Lane: request.Lane, Receiver: request.Receiver, Since: t.now, Cause: request.Cause,
			By: stored.CleanText(request.By), Reason: stored.CleanText(request.Reason),
		}
		if request.For > 0 {
			pause.Until = t.now.Add(max(request.For, time.Microsecond))
		}
		if before, ok := t.pauses.get(key); ok && inForce(before, t.now) {
			pause.Since = before.Since
			endsLater := before.Until.IsZero() || (!pause.Until.IsZero() && !before.Until.Before(pause.Until))
			if endsLater && !request.Replace {
				pause = before
			}
		}
		t.pauses.put(key, pause)
		return withLeft(pause, t.now), nil
	})
}

func (s *Store) Resume(ctx context.Context, lane, receiver string) (bool, error) {
	return do(ctx, s, "Resume", pauseKey{lane, receiver}, func(t *statement) (bool, error) {
		key := t.keyOfPause(lane, receiver)
		if err := t.wait(key); err != nil {
			return false, err
		}
		pause, ok := t.pauses.get(key)
		t.pauses.delete(key)
		if ok && inForce(pause, t.now) {
			t.due.put(lane, true) // its rows have waited
			return true, nil
		}
		return false, nil
	})
}

func (s *Store) Pauses(ctx context.Context) ([]store.Pause, error) {
	return do(ctx, s, "Pauses", nil, func(t *statement) ([]store.Pause, error) { return t.pausesInForce(), nil })
}

func (t *statement) pausesInForce() (pauses []store.Pause) {
	for _, pause := range t.pauses.all() {
		if !inForce(pause, t.now) {
			continue
		}
		if declared := t.info.Registry.Receiver(pause.Receiver); declared != nil {
			pause.Lane = declared.Lane
		}
		for _, pause.Receiver = range t.info.Registry.Keys(pause.Receiver) {
			pauses = append(pauses, withLeft(pause, t.now))
		}
	}
	slices.SortFunc(pauses, func(a, b store.Pause) int {
		return cmp.Or(cmp.Compare(a.Lane, b.Lane), cmp.Compare(a.Receiver, b.Receiver))
	})
	return pauses
}

func inForce(pause store.Pause, now time.Time) bool {
	return pause.Until.IsZero() || pause.Until.After(now)
}

func withLeft(pause store.Pause, now time.Time) store.Pause {
	if !pause.Until.IsZero() {
		pause.Left = pause.Until.Sub(now)
	}
	return pause
}
