package together

import (
	"fmt"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
)

// Each program has the default lane, also if all its receivers are in others.
func TestServiceLeavesTheDefaultLaneToItsUsers(t *testing.T) {
	onBoth(t, func(s *shop) {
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
