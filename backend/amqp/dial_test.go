package amqp_test

import (
	"context"
	"net/url"
	"testing"
	"time"

	"github.com/waybill-go/waybill/backend/amqp"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/services"
)

// Each node may take an hour. The calls have less time, and begin with a different node each.
func TestSilentNodesDoNotUseUpTheCall(t *testing.T) {
	t.Parallel()
	u, err := url.Parse(services.RabbitMQ(t))
	if err != nil {
		t.Fatal(err)
	}
	silent := fault.NewProxy(t, u.Host)
	silent.Hold()
	u.Host, u.RawQuery = silent.Addr()+","+u.Host+","+silent.Addr(), "connection_timeout=3600000"
	b := open(t, u.String(), amqp.Options{Classic: true})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for range 3 {
		if err := b.Check(ctx, queue); err != nil {
			t.Fatal(err)
		}
	}
}
