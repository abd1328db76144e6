//go:build soak

package e2e

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/soak"
)

// The test is not parallel, because it keeps two cores busy for minutes.
func TestOrderOfManyDeliveries(t *testing.T) {
	setupBank(t, "asynq").prove(bankLoad{
		deliveries: soak.Longer(200_000), keys: 1000, statements: soak.Longer(1500), batch: 30,
		killGap: 3 * time.Second, endless: true,
	})
}
