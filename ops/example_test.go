package ops_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/examplet"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/waybilltest"
)

// A delivery fails for good. The status names the problem, and a retry after the repair delivers it.
func Example() {
	t := examplet.New() // in a test, this is its *testing.T
	defer t.End()
	ctx := t.Context()

	type OrderPlaced struct{ ID int }
	repaired := false
	reg := waybill.NewRegistry("shop")
	waybill.Declare[OrderPlaced](reg, "order.placed")
	waybill.On(reg, "crm.notify", func(_ context.Context, order OrderPlaced) error {
		if !repaired {
			return waybill.Permanent(errors.New("the token has expired"))
		}
		fmt.Println("the CRM has order", order.ID)
		return nil
	})
	st := waybilltest.SQLite(t, reg)
	if _, err := st.FireNow(ctx, OrderPlaced{ID: 7}); err != nil {
		log.Fatal(err)
	}
	waybilltest.Deliver(t, st) // in place of a relay and a worker

	report, err := ops.Status(ctx, st, nil)
	if err != nil {
		log.Fatal(err)
	}
	for _, problem := range report.Problems {
		fmt.Println("problem:", problem.Kind, problem.Receiver)
	}

	repaired = true
	retried, _, err := ops.Retry(ctx, st, store.Filter{Receiver: "crm.notify"}, ops.Action{By: "ada", Reason: "new token"})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("retried:", retried)
	waybilltest.Deliver(t, st)
	// Output:
	// problem: failed crm.notify
	// retried: 1
	// the CRM has order 7
}
