package together

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/poll"
)

func TestServicesHaveTheirOwnReceivers(t *testing.T) {
	onEachStore(t, func(s *shop) {
		mail, _ := s.start(s.receiver("mail", "placed paid", subscribes))
		api, _ := s.start(s.receiver("thumbnail", "uploaded"), s.receiver("hooks", "placed", withTargets))
		s.fire(api, "uploaded", "a1")
		s.fire(api, "placed", "a2", "3") // the last has no target
		s.fire(mail, "paid", "a4")
		s.awaitRuns("a1", "a2", "a2", "3", "a4")
		s.advance(11 * time.Minute)
		s.wantHealthy()
		for _, process := range s.status().Processes {
			if process.Differs != "" {
				s.Errorf("the %s of %s %s", process.Kind, process.Lanes, process.Differs)
			}
		}
	})
}

// Relays cannot find such a miss, because an event may have no targets.
func TestAnotherServiceFiresForAReceiverWithTargets(t *testing.T) {
	onEachStore(t, func(s *shop) {
		mail, _ := s.start(s.receiver("mail", "order.placed", subscribes))
		_, stop := s.start(s.receiver("hooks", "order.*", withTargets))
		s.wantHealthy()
		s.fire(mail, "order.placed", "a1")
		s.awaitRuns("a1")
		poll.Until(s, "the next heartbeat", func() bool { return s.problems() != "" })
		s.wantProblem("different_receivers: hooks isn't getting the order.placed events", "set Subscribe")
		stop()
		s.start(s.receiver("hooks", "order.*", withTargets, subscribes))
		s.wantHealthy()
	})
}

func TestReleaseAddsAReceiverWithTargets(t *testing.T) {
	onEachStore(t, func(s *shop) {
		mail := s.receiver("mail", "placed")
		old, _ := s.start(mail)
		s.start(mail, s.receiver("hooks", "placed", withTargets))
		s.fire(old, "placed", "a1")
		s.awaitRuns("a1")
		s.advance(time.Minute)
		s.wantHealthy()
		s.advance(10 * time.Minute)
		s.wantProblem("different_receivers: hooks isn't getting the placed events")
	})
}
