package asynq_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/schedule"
	"github.com/waybill-go/waybill/store"
)

func TestRunEnqueuesATaskForEachKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setupOutbox(t)
		var (
			mu   sync.Mutex
			runs []string
		)
		b.mux.HandleFunc("digest", func(_ context.Context, task *hibiken.Task) error {
			mu.Lock()
			defer mu.Unlock()
			runs = append(runs, string(task.Payload()))
			return nil
		})
		b.store.SetClockOffset(58 * time.Second)
		b.start()
		waybill.EveryKey(b.store.Info().Registry, "digest", func(user string, _ time.Time) (waybill.Envelope, error) {
			return b.outbox.Event(hibiken.NewTask("digest", []byte(user)), hibiken.Queue(b.queue))
		})
		for _, user := range []string{"ann", "bob"} {
			b.must(b.store.Transaction(t.Context(), "", func(ctx context.Context, tx any, _ store.Store) error {
				return schedule.Set(ctx, b.store, port.TxOf(tx), "digest", user, "* * * * *")
			}))
		}
		b.await(2)
		b.store.SetClockOffset(2 * time.Minute)
		b.await(4)
		if slices.Sort(runs); !slices.Equal(runs, []string{"ann", "ann", "bob", "bob"}) {
			t.Errorf("tasks ran for %q", runs)
		}
		err := b.outbox.Every("digest", "@daily", hibiken.NewTask("digest", nil), hibiken.Queue(b.queue))
		if b.must(b.store.Info().Registry.Err()); !strings.Contains(fmt.Sprint(err), "used twice") {
			t.Errorf("a second schedule with that name: %v", err)
		}
	})
}
