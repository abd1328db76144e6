package problem

import (
	"slices"

	"github.com/waybill-go/waybill/internal/status/read"
)

// Hints returns the suggestions that don't affect whether the state is OK.
func (v Verdict) Hints(s *read.State) []string {
	return slices.Concat(v.connectionHints(s), expiryHints(s), inboxHints(s))
}
