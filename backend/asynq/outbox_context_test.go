package asynq

import (
	"testing"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
)

func TestAReceiverFindsTheOutboxOfItsStore(t *testing.T) {
	t.Parallel()
	bubble.WallClock(t)
	st, other := stores.SQLite(t).Open(waybill.NewRegistry("shop")), stores.SQLite(t).Open(waybill.NewRegistry("shop"))
	outbox, err := NewOutbox(st, asynq.RedisClientOpt{}, asynq.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer outbox.Close()
	if OutboxFrom(port.WithStore(t.Context(), st)) != outbox || OutboxFrom(port.WithStore(t.Context(), other)) != nil || OutboxFrom(t.Context()) != nil {
		t.Error("only a receiver of the Outbox's store should find it")
	}
}
