package cli

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/stores"
)

func TestTheStoreGetsTheProgramsPoolForReceivers(t *testing.T) {
	t.Parallel()
	bubble.WallClock(t)
	b, other := setup(t, "receivers:\n- {key: mail, event: placed, exec: [echo]}"), stores.Postgres(t)
	b.store = stores.Postgres(t, stores.Options{Shared: true}).URL()
	b.program = func(reg *waybill.Registry) *app {
		a := newApp("shop", reg)
		a.options = Options{SQL: other.SQL()}
		return a
	}
	ctx, stop := context.WithTimeout(t.Context(), time.Minute) // in case the worker starts
	defer stop()
	if got := b.runIn(ctx, &output{}, "", "worker"); !strings.Contains(fmt.Sprint(got), "option SQL is on another database") {
		t.Errorf("got %+v", got)
	}
}
