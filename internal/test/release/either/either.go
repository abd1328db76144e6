// Package either hides the differences between the last release's API and the checkout's, for programs that tests build
// with both. release.Build always takes it from the checkout.
package either

import "github.com/waybill-go/waybill"

// NewRegistry drops the service's name if the release doesn't take one.
func NewRegistry(service string) *waybill.Registry {
	if older, isOlder := any(waybill.NewRegistry).(func() *waybill.Registry); isOlder {
		return older()
	}
	return any(waybill.NewRegistry).(func(string) *waybill.Registry)(service)
}
