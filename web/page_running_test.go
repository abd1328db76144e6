package web

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

func TestRunningTab(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		ctx := b.t.Context()
		b.fire(2, order)
		claimed, err := b.store.Claim(ctx, store.ClaimRequest{Relay: "r", Receivers: []string{"crm.notify"}, Limit: 2, Lease: time.Minute})
		for i, worker := range []string{"alive:1:aa", "gone:2:bb"} {
			_, takeErr := b.store.Take(ctx, waybill.TakeRequest{Worker: worker, Messages: []waybill.Message{claimed[i].Message}})
			err = errors.Join(err, takeErr)
		}
		if err := errors.Join(err, b.store.Heartbeat(ctx, store.Process{ID: "alive:1:aa", Kind: "worker"})); err != nil {
			b.t.Fatal(err)
		}
		tab := b.get("ada", "deliveries?q=status:running")
		if !strings.Contains(tab.body, `name="running" value="true">Cancel `) {
			b.t.Error("the button does not interrupt the runs")
		}
		if n := strings.Count(tab.body, ">no worker<"); n != 1 {
			b.t.Errorf("%d runs have no worker, want 1", n)
		}
		b.shows(b.get("ada", "cancel?q=status:running&running=true"), 200, "or interrupted", "when its lease ends", "Cancel 2")
		for _, selection := range []string{"q=status:running", fmt.Sprint("id=", claimed[0].DeliveryID)} {
			b.shows(b.get("ada", "cancel?"+selection), 200, "Nothing will change", "choose to interrupt them below", "Also interrupt")
		}
	})
}

// The page takes its time from the overview, which browsers share for some seconds.
func TestLastSuccessIsNeverInTheFuture(t *testing.T) {
	inBubble(t, func(b *testBundle) {
		b.work()
		b.get("ada", "")
		time.Sleep(1500 * time.Millisecond)
		b.fire(1, order)
		time.Sleep(200 * time.Millisecond)
		page := b.get("ada", "receivers")
		b.shows(page, 200, "– now")
		if strings.Contains(page.body, ">in ") {
			b.t.Error("a success is in the future")
		}
	})
}
