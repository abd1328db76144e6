package rows

import (
	"fmt"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/subscription"
	"github.com/waybill-go/waybill/internal/flowrows"
	"github.com/waybill-go/waybill/store"
)

// A relay refuses a declaration that its database would ignore. These functions do so in a program that only fires or
// only works. Only a store that lacks a feature needs them.

// CheckFeatures is for Store.Check.
func CheckFeatures(st store.Store) error {
	for _, receiver := range st.Info().Registry.Receivers("") {
		if err := checkFeaturesOf(st, receiver); err != nil {
			return err
		}
	}
	return nil
}

// CheckPlan is for Fire, because a program can declare a receiver after it has opened the store.
func CheckPlan(st store.Store, reg *waybill.Registry, plan *waybill.Plan) error {
	for _, planned := range plan.Deliveries {
		if err := checkFeaturesOf(st, reg.Receiver(planned.Receiver)); err != nil {
			return err
		}
	}
	return nil
}

func checkFeaturesOf(st store.Store, receiver *waybill.Receiver) error {
	if receiver == nil {
		return nil
	}
	if receiver.Flow != nil {
		if err := flowrows.Require(st); err != nil {
			return fmt.Errorf("receiver %q has a flow: %w", receiver.Key, err)
		}
	}
	if receiver.Subscribe {
		if err := subscription.Require(st); err != nil {
			return fmt.Errorf("receiver %q subscribes: %w", receiver.Key, err)
		}
	}
	return nil
}
