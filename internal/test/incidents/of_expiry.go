package incidents

import (
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/record"
	"github.com/waybill-go/waybill/internal/status/problem"
	"github.com/waybill-go/waybill/store"
)

// expireAfter lets deliveries expire in each of the last minutes, after the first few have had a run.
func expireAfter(runs int, ack store.Ack) func(*Shop) {
	return func(s *Shop) {
		for age := 3 * time.Minute; age > 0; age -= time.Minute {
			s.ago(age)
			s.fire(runs + 4)
			claims := s.take(s.claim(runs))
			after(time.Second)(s)
			s.end(claims, ack)
			rest := s.claim(100)
			s.end(rest, record.Expiry(waybill.Message{}, time.Second))
			s.count(store.Tally{ExpiredDeliveries: int64(len(rest))})
		}
	}
}

var _ = register([]Incident{{
	Kind: problem.Expiring, Cause: "an error", setups: ordinary,
	begin:  expireAfter(1, store.Ack{Status: waybill.Pending, Error: refused.Error}),
	repair: after(5 * time.Minute),
	Advice: []Advice{{Command: "errors", Shows: refused.Error}},
}, {
	Kind: problem.Expiring, Cause: "too few slots", setups: ordinary,
	begin:  expireAfter(12, succeeded),
	repair: after(5 * time.Minute),
	Advice: []Advice{{Command: "size --live", Shows: "slots"}},
}})
