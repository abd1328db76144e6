package web

import (
	"time"

	"github.com/waybill-go/waybill/ops"
)

var subscriptionsView = view{path: "/subscriptions", name: "subscriptions", answer: sharingPages(subscriptions)}

// subscriptionList is the page with the receivers that get the events of other programs.
type subscriptionList struct {
	At            time.Time          `json:"at"`
	Subscriptions []ops.Subscription `json:"subscriptions"`
}

func subscriptions(r *request) (_ any, err error) {
	list := &subscriptionList{}
	if list.Subscriptions, err = ops.Subscriptions(r.Context(), r.Store); err != nil {
		return nil, err
	}
	list.At, err = r.Store.Now(r.Context())
	return list, err
}
