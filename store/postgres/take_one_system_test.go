//go:build system || soak

package postgres

import (
	"context"
	"slices"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/storetest"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// takesOneByOne sends every message through takeOneSQL.
type takesOneByOne struct{ *Store }

func (s takesOneByOne) Take(ctx context.Context, request waybill.TakeRequest) (all []*waybill.Delivery, err error) {
	for one := range slices.Chunk(request.Messages, 1) {
		request.Messages = one
		taken, err := s.Store.Take(ctx, request)
		if err != nil {
			return nil, err
		}
		all = append(all, taken...)
	}
	rows.CompleteTaken(s.operations.registry, all, nil) // one call would have shared the events
	return all, nil
}

// neverTakesOne sends every message through takeSQL.
type neverTakesOne struct{ *Store }

func (s neverTakesOne) Take(ctx context.Context, request waybill.TakeRequest) ([]*waybill.Delivery, error) {
	if len(request.Messages) == 1 {
		request.Messages = []waybill.Message{request.Messages[0], noRow}
	}
	return s.Store.Take(ctx, request)
}

// eachTake has the wrappers that make a store use only one of its two statements.
var eachTake = map[string]func(storetest.Harness) storetest.Harness{
	"takeOneSQL": func(h storetest.Harness) storetest.Harness { h.Store = takesOneByOne{h.Store.(*Store)}; return h },
	"takeSQL":    func(h storetest.Harness) storetest.Harness { h.Store = neverTakesOne{h.Store.(*Store)}; return h },
}

// In TestStore, the number of messages in a case decides which statement it tests.
func TestStoreWithEachTake(t *testing.T) {
	t.Parallel()
	services.Repeat(t)
	for name, wrap := range eachTake {
		t.Run(name, func(t *testing.T) {
			bubble.Suite(t)
			storetest.Run(t, func(t *testing.T, reg *waybill.Registry) storetest.Harness {
				return wrap(newHarness(t, newPool(t, services.MigratedIn(t, "shop"), 20), reg, "shop"))
			})
		})
	}
}
