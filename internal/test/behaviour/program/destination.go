package main

import (
	"errors"
	"sync"
	"time"

	"github.com/waybill-go/waybill/internal/test/behaviour"
)

// destination is a bulk API that may limit its rate.
type destination struct {
	quota behaviour.Quota

	mu      sync.Mutex
	calls   int // since the quota was renewed, including the refused ones
	renewAt time.Time
}

// admit returns an error if a call with these events exceeds the quota.
func (d *destination) admit(call []int64) error {
	if d.quota.Calls == 0 {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.calls == d.quota.Calls:
		d.renewAt = time.Now().Add(d.quota.RefusesFor)
	case d.calls > d.quota.Calls && time.Now().After(d.renewAt):
		d.calls = 0
	}
	if d.calls++; d.calls > d.quota.Calls {
		report(behaviour.Report{Kind: behaviour.Refused})
		return errors.New("too many requests")
	}
	report(behaviour.Report{Kind: behaviour.Admitted, Run: behaviour.Run{Call: call}})
	return nil
}
