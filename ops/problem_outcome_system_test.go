//go:build system || soak

package ops_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
)

func TestEndpointsThatAreDown(t *testing.T) {
	for _, test := range []struct {
		name       string
		down       int
		oneAnswers bool
		wantOK     bool
	}{
		{"all of 20", 20, false, false},
		{"20 alongside one that answers", 20, true, true},
		{"the only one", 1, false, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			send := func(d *waybill.Delivery) error {
				if d.Target == "healthy" {
					return nil
				}
				return fmt.Errorf("%sconnection refused: %w", stored.EndpointError, waybill.Defer(5*time.Minute))
			}
			flowTest(t, waybill.Flow{PerKey: waybill.Limit{Concurrency: 2}}, send, func(b *testBundle) {
				b.serve(4)
				for i := range test.down {
					b.fireKey(fmt.Sprint("customer", i), 1)
				}
				for range 4 {
					if test.oneAnswers {
						b.fireKey("healthy", 1)
					}
					time.Sleep(4 * time.Minute)
				}
				if b.status().OK != test.wantOK {
					b.Errorf("after 16 minutes the problems are %q", b.problems())
				}
			})
		})
	}
}
