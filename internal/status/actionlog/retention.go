package actionlog

import (
	"context"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/prune"
	"github.com/waybill-go/waybill/internal/feature/registrar"
	"github.com/waybill-go/waybill/store"
)

// RetentionChange is an operator's change of a service's time. With an Event, it ends that event's own retention instead.
type RetentionChange struct {
	Service, Event string
	Keep           time.Duration // negative for forever, and 0 for the default
	By, Reason     string
}

// Apply makes the change and records it. It isn't in package ops, because programs declare their retention in code.
func (c RetentionChange) Apply(ctx context.Context, st store.Store) error {
	if c.Keep < 0 {
		c.Keep = stored.Forever
	}
	record := struct {
		Action string            `json:"action"`
		By     string            `json:"by"`
		Reason string            `json:"reason,omitempty"`
		Filter map[string]string `json:"filter"`
	}{"retention", stored.CleanText(c.By), stored.CleanText(c.Reason), map[string]string{"service": c.Service, "keep": prune.Span(c.Keep)}}
	return st.Transaction(ctx, "", func(ctx context.Context, _ any, in store.Store) (err error) {
		if c.Event == "" {
			err = prune.Change(ctx, in, c.Service, c.Keep)
		} else {
			record.Filter["event"] = c.Event
			err = registrar.EndRetention(ctx, in, c.Service, c.Event)
		}
		if err != nil {
			return err
		}
		return Write(ctx, in, record, "")
	})
}
