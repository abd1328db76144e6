package phrase

import (
	"iter"
	"strings"

	"github.com/waybill-go/waybill/store"
)

// ShownAttempts yields the attempts of a delivery, each with the number that were left out just before it. Of a long
// series of snoozed or unavailable runs, it only yields the first and the last, because an hour can add over a thousand.
func ShownAttempts(history []store.Attempt) iter.Seq2[*store.Attempt, int] {
	const longSeries = 4
	return func(yield func(*store.Attempt, int) bool) {
		for i, leftOut := 0, 0; i < len(history) && yield(&history[i], leftOut); i += 1 + leftOut {
			as, series := history[i].DeferredAs, 1
			for as != "" && i+series < len(history) && history[i+series].DeferredAs == as {
				series++
			}
			leftOut = 0
			if series >= longSeries {
				leftOut = series - 2
			}
		}
	}
}

// Said returns the error of an attempt and its answer with a separator. It leaves out an answer that the error repeats.
func Said(attempt *store.Attempt, separator string) string {
	if strings.Contains(attempt.Error, strings.Replace(attempt.Answer, "exit status", "exited with code", 1)) {
		return attempt.Error
	}
	return strings.TrimPrefix(attempt.Error+separator+attempt.Answer, separator)
}
