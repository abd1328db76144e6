package registrar

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/flow"
)

// Refusal is why a program may not start. The release before it then carries on.
type Refusal struct{ error }

// check refuses a deploy that would run events twice or out of order. It looks at all lanes, so that the whole program is
// refused, and returns the receivers that have to be recorded together with those of the process.
func (c *comparison) check() (others []*waybill.Receiver, err error) {
	reg := c.store.Info().Registry
	isNew := func(receiver *waybill.Receiver) bool {
		return c.records.Receiver(receiver.Key) == nil && (len(wish(receiver).Events) > 0 || receiver.RenamedTo() != "")
	}
	lacksName := func(receiver *waybill.Receiver) bool {
		return len(c.records.KeysOf(reg, receiver.Key)) > len(reg.Keys(receiver.Key))
	}
	hasNew := slices.ContainsFunc(c.receivers, isNew)
	if !hasNew && !slices.ContainsFunc(c.receivers, lacksName) {
		return nil, nil
	}
	known, err := subscription.Read(c.ctx, c.db)
	if err != nil {
		return nil, err
	}
	for _, receiver := range reg.Receivers("") {
		if receiver.RenamedTo() == "" {
			if err := cmp.Or(c.checkReplaced(known, receiver), checkFormerNames(known, reg, receiver)); err != nil {
				return nil, err
			}
		}
		// Otherwise a new event's receivers in other lanes would miss what is fired between the starts of the lanes.
		if hasNew && isNew(receiver) && !slices.Contains(c.receivers, receiver) {
			others = append(others, receiver)
		}
	}
	return others, known.OpenLines(c.ctx, c.db, c.service(), slices.Concat(c.receivers, others))
}

// checkReplaced is for a receiver with a new name. Both it and the one that it replaces would get each event.
func (c *comparison) checkReplaced(known *subscription.Subscribers, receiver *waybill.Receiver) error {
	reg := c.store.Info().Registry
	absent, _ := known.Replaced(reg, receiver, func(string) bool { return true })
	if absent == "" || !c.knowsProcesses() {
		return c.err
	}
	running, event := known.Replaced(reg, receiver, func(name string) bool { return !c.lastSeen(name).IsZero() })
	if running == "" {
		c.log.Warn("a new receiver has the same lane and event as one that this program lacks, so both get each event: "+
			"use Rename if it takes over that job, and Remove if the other one is deleted", "receiver", receiver.Key, "other", absent)
		return nil
	}
	return Refusal{fmt.Errorf("the new receiver %[1]s would get the same %[3]s events as %[2]s, which a running process declares "+
		"in the lane %[4]s, and this program doesn't: if %[1]s takes over that job, add Rename(%[2]q, %[1]q), or renamed_from in a "+
		"receivers file; if it has a different job, give it a lane of its own, or add Remove(%[2]q) if you have deleted that one",
		receiver.Key, running, event, receiver.Lane)}
}

// checkFormerNames is for an ordered receiver whose deliveries still have a name that the program has stopped declaring.
// Their keys would wait for ever.
func checkFormerNames(known *subscription.Subscribers, reg *waybill.Registry, receiver *waybill.Receiver) error {
	own := reg.Keys(receiver.Key)
	for _, former := range known.Records.KeysOf(reg, receiver.Key)[len(own):] {
		isOlder := !slices.ContainsFunc(own, func(name string) bool { return !known.Records.IsOlder(former, name) })
		if flow.Declared(receiver).Ordered && isOlder && known.IsInUse(former, "", time.Now()) {
			return Refusal{fmt.Errorf("the deliveries of the ordered receiver %[1]s keep its former name %[2]s for a day after the rename: "+
				"put Rename(%[2]q, %[1]q) back, or renamed_from in a receivers file", receiver.Key, former)}
		}
	}
	return nil
}
