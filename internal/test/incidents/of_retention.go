package incidents

import (
	"time"

	"github.com/waybill-go/waybill/internal/status/problem"
	"github.com/waybill-go/waybill/store"
)

// setKeeps records the shop's times, and makes its relay and its worker report their own.
func (s *Shop) setKeeps(recorded map[string]string, relay, worker time.Duration) {
	for kind, value := range recorded {
		s.Exec(`INSERT INTO waybill_declaration (kind, name, service, value, declared_at) VALUES (?, 'shop', 'shop', ?, ?)`, kind, value, s.now())
	}
	s.relay.Queue.Service, s.relay.Queue.Keep = "shop", new(relay.Seconds())
	s.worker.Queue = &store.QueueState{Service: "shop", Keep: new(worker.Seconds())}
}

var _ = register([]Incident{{
	Kind: problem.DifferentRetention, Cause: "another process has shortened it", setups: nameless,
	begin:  func(s *Shop) { s.setKeeps(map[string]string{"keep": "1h", "keep_before": "0s"}, 0, 0) },
	Advice: []Advice{{Command: "retention shop default"}, {Command: "retention shop 1h"}},
}, {
	Kind: problem.DifferentRetention, Cause: "a worker lacks the shorter time", setups: nameless,
	begin:  func(s *Shop) { s.setKeeps(map[string]string{"service": ""}, 7*day, 0) },
	Advice: []Advice{{Command: "retention shop 7d"}},
}})
