package together

import (
	"testing"
	"time"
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
