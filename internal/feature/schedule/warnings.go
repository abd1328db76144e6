package schedule

import (
	"log/slog"

	"github.com/waybill-go/waybill/internal/base/cronspec"
)

// maxWarnedSpecs limits the log and the memory, because customers can write any number of expressions.
const maxWarnedSpecs = 100

// WarnedSpecs has the expressions of keys, such as "*/90 * * * *", about which a relay has warned. Set can't do that,
// because a store doesn't have a log, and it can't refuse them, because programs already use them.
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
