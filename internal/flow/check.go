package flow

import (
	"errors"
	"fmt"

	"github.com/waybill-go/waybill/internal/flow/limit"
)

// Check refuses a setting that leads to a limit that cannot work. after is the limit in force with the
// values of the setting, and ordered says whether the receiver is ordered.
func (s Setting) Check(ordered bool, after limit.Limit) error {
	switch {
	case after.Burst > 0 && after.Rate == 0:
		return errors.New("a burst needs a rate: give both")
	case ordered && s.Scope != Receiver && after.Concurrency > 1:
		return fmt.Errorf("%s is ordered, so a key runs one delivery at a time: remove the concurrency of %d",
			s.Receiver, after.Concurrency)
	}
	return after.Check()
}

// CheckCalls refuses a concurrency for the keys of a waybill.OnMany receiver, because claims would ignore it.
func (s Setting) CheckCalls(r Rules) error {
	if r.MaxEvents > 0 && s.Scope != Receiver && s.Concurrency != nil && *s.Concurrency != 1 {
		return fmt.Errorf("%s uses OnMany, so a key has one call at a time: remove the concurrency", s.Receiver)
	}
	return nil
}
