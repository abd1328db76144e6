//go:build system || soak

package together

import (
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/ops"
)

func TestRollingRenameMissesNothing(t *testing.T) {
	onEachStore(t, func(s *shop) {
		inMail := func(r *waybill.Receiver) { r.Lane = "mail" }
		renamed := s.receiver("mail.receipt", "placed", subscribes, inMail)
		var names []string
		send := func() {
			for range 6 {
				names = append(names, fmt.Sprint("a", len(names)), fmt.Sprint("b", len(names)))
				s.fire(s.tool, "placed", names[len(names)-2])
				s.insert("placed", names[len(names)-1], nil, nil)
				time.Sleep(50 * time.Millisecond)
			}
		}
		stop := s.serve(s.open(s.receiver("mail", "placed", subscribes, inMail)), bridge.Options{})
		for _, release := range [][]declaration{{renamed, func(reg *waybill.Registry) { reg.Rename("mail", "mail.receipt") }}, {renamed}} {
			send()
			next := s.serve(s.open(release...), bridge.Options{})
			send()
			s.awaitRuns(names...)
			stop()
			stop = next
		}
		send()
		must(ops.Unsubscribe(s.Context(), s.tool, "mail", byAnn))(s)
		s.awaitRuns(names...)
		time.Sleep(7 * time.Second)
		s.wantHealthy()
	})
}
