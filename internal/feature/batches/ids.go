package batches

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

var errNotAnEvent = errors.New("is not the id of an event: pass the ids that Fire has returned")

// checkMembers refuses sorted ids that are evidently something else, such as the ids of photos. It can't demand that
// every event exists, because a prune may already have deleted one that an earlier transaction fired.
func (c call) checkMembers(ctx context.Context, members []int64) error {
	if len(members) == 0 {
		return nil
	}
	if members[0] <= 0 {
		return fmt.Errorf("%d %w", members[0], errNotAnEvent)
	}
	const sample = 100
	newest := members[len(members)-1]
	var plausible []bool
	args := named.Args{"newest": newest, "events": members[max(0, len(members)-sample):]}
	err := c.readLatest(ctx, sqldb.Query(&plausible, scan.One, c.sql.areEvents, args))
	if err == nil && !plausible[0] && !deletesConsumed(ctx, c.registry) {
		return fmt.Errorf("%d %w", newest, errNotAnEvent)
	}
	return err
}

// deletesConsumed reports whether the program receives events that are deleted as soon as they have been consumed. All
// members of its batches can then be gone for a good reason. A plan is the only place where a registry shows that.
func deletesConsumed(ctx context.Context, reg *waybill.Registry) bool {
	ctx = waybill.Suppress(ctx, "only the retention is needed")
	isDeleted := func(name string) bool {
		plan, err := reg.Plan(ctx, waybill.Event{Name: name, Payload: json.RawMessage("{}")})
		return err == nil && plan.Event.Headers[stored.DeleteHeader] != ""
	}
	return slices.ContainsFunc(reg.Receivers(""), func(r *waybill.Receiver) bool {
		return isDeleted(r.Event) || slices.ContainsFunc(r.Events, isDeleted)
	})
}
