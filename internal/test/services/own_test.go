package services

import (
	"testing"

	"github.com/waybill-go/waybill/internal/test/loopback"
)

func TestFreeAddrNeverRepeats(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for range 400 { // 400 random ports of 8,000 nearly always have a pair
		addr, err := loopback.Reserve()
		if err != nil || seen[addr] {
			t.Fatalf("loopback.Reserve() = %s, %v, want a new address", addr, err)
		}
		seen[addr] = true
	}
}
