package together

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store"
)

// Each program has the default lane, even if all its receivers are in others.
func TestServiceLeavesTheDefaultLaneToItsUsers(t *testing.T) {
	onEachStore(t, func(s *shop) {
		s.queue = local.New()
		s.start(s.receiver("mail", "placed", subscribes))
		s.start(hourly)
		api, _ := s.start(s.receiver("thumbnail", "uploaded", inLane(waybill.DefaultLane)))
		var names []string
		for n := range 20 {
			names = append(names, fmt.Sprint("a", n))
		}
		s.fire(api, "uploaded", names...)
		s.awaitRuns(names...)
		s.log.Want(s.T, 0, "row released")
	})
}

// holdUp starts a program with an ordered ledger, and fires until a worker of another program has refused a delivery.
func (s *shop) holdUp(beside ...declaration) {
	ledger := s.receiver("ledger", "changed", inLane("shared"), withFlow(waybill.Flow{Ordered: true}))
	st, _ := s.start(append(beside, ledger)...)
	for n := range 60 {
		s.fire(st, "changed", fmt.Sprint("a", n))
	}
	poll.Until(s, "a worker has refused a delivery", func() bool {
		return slices.ContainsFunc(must(s.tool.Processes(s.Context()))(s), func(p store.Process) bool {
			return p.Queue != nil && len(p.Queue.Undeclared) > 0
		})
	})
}

func TestTwoServicesOnOneQueueAreReportedAtOnce(t *testing.T) {
	onEachStore(t, func(s *shop) {
		s.queue = local.New()
		mail, invoice := s.receiver("mail", "placed", inLane("default")), s.receiver("invoice", "paid", inLane("default"))
		billing := waybill.NewRegistry("billing")
		invoice(billing)
		stopBilling := s.serve(s.db.Open(billing), bridge.Options{Poll: 200 * time.Millisecond})
		api, stop := s.start(mail)
		names := func(prefix string) (all []string) {
			for n := range 40 {
				all = append(all, fmt.Sprint(prefix, n))
			}
			return all
		}
		round := 0
		poll.Until(s, "the status reports the queue", func() bool {
			round++
			s.fire(api, "placed", names(fmt.Sprint("a", round, "-"))...)
			return s.problems() != ""
		})
		s.wantProblem("the services billing and shop share the queue of lane default",
			`reg.AddLane("default", waybill.LaneOptions{Queue: "`+s.db.Namespace+`-shop-default"})`)

		stop()
		api, _ = s.start(mail, func(reg *waybill.Registry) {
			reg.AddLane("default", waybill.LaneOptions{Queue: s.db.Namespace + "-shop-default"})
		})
		poll.Until(s, "the first events have run", func() bool { return s.db.Count("delivery") == 0 })
		stopBilling() // it would report the earlier messages for another minute
		s.serve(s.db.Open(billing), bridge.Options{Poll: 200 * time.Millisecond})
		s.fire(api, "placed", names("b")...)
		poll.Until(s, "the later events have run", func() bool { return s.db.Count("delivery") == 0 })
		s.wantHealthy()
	})
}

func TestProgramsShareALane(t *testing.T) {
	onEachStore(t, func(s *shop) {
		s.queue = local.New()
		_, stop := s.start(s.receiver("mail", "placed", inLane("shared")))
		s.holdUp()
		s.advance(20 * time.Second)
		s.wantProblem("different_receivers: ledger is delayed because", "the lane shared", "its own lane")
		stop()
		s.wantHealthy()
	})
}

func TestReleasesShareALane(t *testing.T) {
	onEachStore(t, func(s *shop) {
		s.queue = local.New()
		mail := s.receiver("mail", "placed", inLane("shared"))
		s.start(mail)
		s.holdUp(mail)
		s.advance(time.Minute)
		s.wantHealthy()
		s.advance(10 * time.Minute)
		s.wantProblem("different_receivers: ledger is delayed because", "same release")
	})
}
