package stored_test

import (
	"regexp"
	"testing"

	"github.com/waybill-go/waybill/internal/base/stored"
)

// Processes of all releases have to agree on the label of a task, and earlier ones use this pattern.
func TestIsOrderedIDAgreesWithItsPattern(t *testing.T) {
	pattern := regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[0-9a-f]{4}-[0-9a-f]{12}$`)
	const valid = "019b6f2a-1c00-7abc-8def-0123456789ab"
	ids := []string{"", valid[1:], valid + "0", valid + "\n"}
	for i := range len(valid) {
		for c := range 256 {
			changed := []byte(valid)
			changed[i] = byte(c)
			ids = append(ids, string(changed))
		}
	}
	for _, id := range ids {
		if got := stored.IsOrderedID(id); got != pattern.MatchString(id) {
			t.Errorf("IsOrderedID(%q) = %t", id, got)
		}
	}
}
