package cli

import (
	"context"

	"github.com/waybill-go/waybill/internal/text/visible"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// guard returns the store as far as the flags ask to see it.
func (f showFlags) guard(st store.Store) store.Store {
	if f.showPayload {
		return st
	}
	return withoutAnswers{st}
}

// guardHeaders comes after package ops has read them, because it recognizes tasks and messages by their headers.
func (f showFlags) guardHeaders(event *ops.EventDetails) {
	if !f.showPayload {
		visible.HideHeaders(event.Name, event.Headers)
	}
}

// withoutAnswers hides what receivers and destinations have answered, before package ops puts it into sentences.
type withoutAnswers struct{ store.Store }

func (s withoutAnswers) Deliveries(ctx context.Context, filter store.Filter) ([]store.Delivery, error) {
	all, err := s.Store.Deliveries(ctx, filter)
	for i := range all {
		all[i].Answer = visible.Answer(all[i].Answer)
	}
	return all, err
}

func (s withoutAnswers) History(ctx context.Context, filter store.HistoryFilter) ([]store.Attempt, error) {
	all, err := s.Store.History(ctx, filter)
	for i := range all {
		all[i].Answer = visible.Answer(all[i].Answer)
	}
	return all, err
}
