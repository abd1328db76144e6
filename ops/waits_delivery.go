package ops

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/advice/command"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// explainedWaits is for how many deliveries of an event the wait of their key is read.
const explainedWaits = 100

// canWaitForKey reports whether a delivery is due, or has failed and can block its key.
func (r *Report) canWaitForKey(d store.Delivery) bool {
	return d.Status == waybill.Pending && !d.AvailableAt.After(r.At) || d.Status == waybill.Failed && d.Target != ""
}

// readWait finds what the key of a due or failed delivery waits for.
func (r *Report) readWait(ctx context.Context, d *DeliveryDetails) (err error) {
	due := d.Status == waybill.Pending
	if d.wait, err = r.driver.Wait(ctx, d.Receiver, d.Target); err != nil {
		return err
	}
	switch own := d.wait.Delivery == d.ID; {
	case own && due, !own && !due: // it was retried, or it blocks nothing
		d.wait = flow.Wait{}
	case d.wait.Reason == flow.Failed:
		d.BlockedBy = d.wait.Delivery
	}
	return nil
}

// describeBlock is for a delivery that blocks its key, or waits behind such a one.
func describeBlock(d *DeliveryDetails) string {
	skip := "`" + command.Dismiss(d.BlockedBy) + "` skips"
	if d.BlockedBy == d.ID {
		return fmt.Sprintf("it blocks its key, and %s behind it; %s it", words.Count(d.wait.Behind, "waits", "wait"), skip)
	}
	return fmt.Sprintf("%s; %s that one", blockedText(d.Target, d.BlockedBy, d.wait.Behind), skip)
}

// describeWait says why a due delivery is not claimed.
func (r *Report) describeWait(d *DeliveryDetails) (why, fix string) {
	wait := d.wait
	due := "it is due since " + r.utc(d.AvailableAt)
	owner := "its key"
	if wait.Whole {
		owner = "the receiver"
	}
	switch wait.Reason {
	case flow.Order:
		if wait.Delivery == 0 {
			return due + " and waits for an earlier delivery of its key", command.ListKey(d.Receiver, d.Target)
		}
		why = fmt.Sprintf("%s and waits for delivery %d, which is before it in the order of its key", due, wait.Delivery)
		return why, command.ShowDelivery(wait.Delivery)
	case flow.Rate, flow.Concurrency:
		why = fmt.Sprintf("%s and waits for the %s of %s", due, wait.Reason, owner)
		if wait.Until.After(r.At) {
			why += ", which allows the next run at " + r.utc(wait.Until)
		}
		return why, command.Limits(d.Receiver)
	case flow.Deferred:
		why = "the destination asked to wait, so its key is postponed until " + r.utc(wait.Until)
		return why, command.RetryKeyNow(d.Receiver, d.Target)
	case flow.Share:
		return due + " and waits for its turn, because its key holds its share of the slots", command.Running
	}
	return due + " and waits for its turn", command.Status
}
