package cli

import (
	"regexp"
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestOneDeliveryIsSingular(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, "receivers: []\n")
		for _, command := range []string{"size", "simulate"} {
			out := b.succeeds(command, "--backlog", "1", "--run", "1s", "--slots", "2").out
			if regexp.MustCompile(`\b1 deliveries`).MatchString(out) {
				t.Errorf("%s prints:\n%s", command, out)
			}
		}
	})
}
