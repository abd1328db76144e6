package together

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/ops"
)

func hourly(reg *waybill.Registry) {
	waybill.Every(reg, "tick", "@every 1h", func(time.Time) waybill.Event { return eventOf("due", "a1") })
}

func (s *shop) schedule() ops.Schedule { return must(ops.Schedules(s.Context(), s.tool))(s)[0] }

// startSchedule returns when the service has written the row of its schedule.
func (s *shop) startSchedule(declared ...declaration) (stop func()) {
	_, stop = s.start(append(declared, hourly)...)
	poll.Until(s, "the schedule has started", func() bool {
		all := s.status().Schedules
		return len(all) == 1 && !all[0].Next.IsZero() && all[0].Relays > 0
	})
	return stop
}

func TestScheduleFiresForASubscriberOfAnotherService(t *testing.T) {
	onEachStore(t, func(s *shop) {
		s.start(s.receiver("report", "due", subscribes))
		s.startSchedule()
		must(ops.RunSchedule(s.Context(), s.tool, "tick", byAnn))(s)
		poll.Until(s, "the report", func() bool { return len(s.seen()) > 0 })
		s.advance(time.Minute)
		s.wantHealthy()
		s.log.Want(s.T, 0, "without a receiver")
	})
}

func TestScheduleOfAServiceThatIsDown(t *testing.T) {
	onEachStore(t, func(s *shop) {
		s.start(s.receiver("mail", "placed", subscribes))
		s.startSchedule(s.receiver("report", "due"))()
		s.wantHealthy()
		s.advance(3 * time.Hour)
		s.wantProblem("schedule_failing: the schedule tick was due at", "`bridge --namespace shop schedules remove tick`")
		if state := s.schedule().State; state != "failing" {
			s.Errorf("state = %s, want failing", state)
		}
		must(ops.RemoveSchedule(s.Context(), s.tool, "tick", byAnn))(s)
		s.wantHealthy()
	})
}
