//go:build soak

package asynq_test

import (
	"fmt"
	"testing"

	"github.com/waybill-go/waybill/internal/test/soak"
)

// TestManyRandomPrograms runs them in groups, because each program has its own connections.
func TestManyRandomPrograms(t *testing.T) {
	for first := uint64(100); first < uint64(100+soak.Longer(50)); first += 10 {
		t.Run(fmt.Sprint("from ", first), func(t *testing.T) { comparePrograms(t, first, 10) })
	}
}
