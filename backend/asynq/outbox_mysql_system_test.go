//go:build system || soak

package asynq_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/loopback"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// The program never runs a relay. Remove this test together with stores.NotOnMySQL.
func TestMySQLRefusesFeaturesInAProgramThatOnlyFires(t *testing.T) {
	t.Parallel()
	wantRefusal := func(feature string, err error) {
		t.Helper()
		if !errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), "no "+feature+" on MySQL") {
			t.Errorf("got %v, want the refusal of %s", err, feature)
		}
	}
	reg, db := waybill.NewRegistry(), stores.MySQL(t)
	st, redis := db.Open(reg), hibiken.RedisClientOpt{Addr: loopback.Closed()}

	_, err := asynq.NewOutbox(st, redis, hibiken.Config{}, asynq.OutboxOptions{Flows: &asynq.Flows{"default": {Ordered: true}}})
	wantRefusal("order and limits", err)
	outbox, err := asynq.NewOutbox(st, redis, hibiken.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer outbox.Close()
	wantRefusal("schedules", outbox.Every("tick", "@hourly", hibiken.NewTask("tick", nil)))

	for name, test := range map[string]struct {
		options waybill.Options
		feature string
	}{
		"limited":    {waybill.Options{Flow: &waybill.Flow{Limit: waybill.Limit{Concurrency: 1}}}, "order and limits"},
		"subscriber": {waybill.Options{Subscribe: true}, "subscriptions"},
	} {
		run := func(context.Context, *waybill.Delivery) error { return nil }
		reg.Add(waybill.Receiver{Key: name, Event: name, Run: run, Options: test.options})
		_, err = st.FireAll(t.Context(), waybill.Event{Name: name, Payload: []byte(`1`)})
		wantRefusal(test.feature, err)
	}
	if n := db.Count("event"); n != 0 {
		t.Errorf("%d events were recorded", n)
	}
}
