package schedule

import (
	"log/slog"

	"github.com/waybill-go/waybill/internal/base/cronspec"
)

// maxWarnedSpecs limits the log and the memory, because customers can write any number of expressions.
const maxWarnedSpecs = 100

// WarnedSpecs has the expressions of keys, such as "*/90 * * * *", about which a relay has warned. Set refuses a new
// mistake, but a stored one keeps firing, and an expression with ambiguous days may be what the customer wants.
type WarnedSpecs map[string]bool

// WarnOnce names the first key that it sees with each expression.
func (w WarnedSpecs) WarnOnce(log *slog.Logger, key string, spec *cronspec.Spec) {
	if w[spec.String()] || len(w) >= maxWarnedSpecs {
		return
	}
	for _, reason := range spec.Warnings {
		w[spec.String()] = true
		log.Warn(cronspec.OtherTimes, "key", key, "spec", spec.String(), "reason", reason)
	}
}
