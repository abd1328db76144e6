//go:build system || soak

package postgres

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
)

// Two calls wait for a transaction that has one of their keys. When it rolls back, they must not
// wait for each other.
func TestFireTheSameKeysInAnotherOrder(t *testing.T) {
	t.Parallel()
	dedupe := func(key string) any { return waybill.Envelope{Event: orderPlaced{1}, DedupeKey: key} }
	for name, c := range map[string]struct{ held, one, other []any }{
		"unique keys": {
			held:  []any{uniqueJob{{"m", ""}}},
			one:   []any{uniqueJob{{"a", ""}, {"m", ""}, {"z", ""}}},
			other: []any{uniqueJob{{"z", ""}}, uniqueJob{{"m", ""}, {"a", ""}}},
		},
		"second unique keys": {
			held:  []any{uniqueJob{{"", "m"}}},
			one:   []any{uniqueJob{{"", "a"}, {"", "m"}, {"", "z"}}},
			other: []any{uniqueJob{{"", "z"}, {"", "m"}, {"", "a"}}},
		},
		"dedupe keys": {
			held:  []any{dedupe("m")},
			one:   []any{dedupe("a"), dedupe("m"), dedupe("z")},
			other: []any{dedupe("z"), dedupe("m"), dedupe("a")},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := setup(t, 4)
			s := b.openUnique()
			tx, err := b.pool.Begin(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer tx.Rollback(context.Background())
			for _, event := range c.held {
				if _, err := s.Fire(t.Context(), tx, event); err != nil {
					t.Fatal(err)
				}
			}
			errs := make(chan error, 2)
			for _, events := range [][]any{c.one, c.other} {
				go func() {
					_, err := s.FireAll(t.Context(), events...)
					errs <- err
				}()
			}
			waiting := "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"
			for count(t, b.pool, waiting) < 2 {
				time.Sleep(time.Millisecond)
			}
			if err := tx.Rollback(t.Context()); err != nil {
				t.Fatal(err)
			}
			first, second := <-errs, <-errs
			if (first != nil && second != nil) || !errors.Is(errors.Join(first, second), waybill.ErrDuplicate) {
				t.Errorf("got %v and %v, want one call to succeed and the other to return ErrDuplicate", first, second)
			}
		})
	}
}
