package phrase

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/limit"
)

// Limit returns a text such as "rate 20/s, concurrency 4", or "none".
func Limit(l limit.Limit) string {
	var parts []string
	if l.Rate > 0 {
		parts = append(parts, "rate "+Rate(l.Rate))
		if l.Burst > 0 {
			parts = append(parts, fmt.Sprint("burst ", l.Burst))
		}
	}
	if l.Concurrency > 0 {
		parts = append(parts, fmt.Sprint("concurrency ", l.Concurrency))
	}
	return cmp.Or(strings.Join(parts, ", "), "none")
}

// Rate uses the shortest unit with a whole number of runs, or else with at least one.
func Rate(perSecond float64) string {
	text := ""
	for _, unit := range []struct {
		name   string
		length time.Duration
	}{{"s", time.Second}, {"m", time.Minute}, {"h", time.Hour}, {"d", 24 * time.Hour}} {
		runs := perSecond * unit.length.Seconds()
		if whole := math.Round(runs); math.Abs(runs-whole) <= runs*1e-12 {
			return fmt.Sprintf("%.0f/%s", whole, unit.name)
		}
		if text == "" && (runs >= 1 || unit.name == "d") {
			text = fmt.Sprintf("%.7g/%s", runs, unit.name)
		}
	}
	return text
}

// Scope says which deliveries a limit is for: "all deliveries", "each key" or "key acme".
func Scope(receiver string, scope flow.Scope, target string) string {
	switch scope {
	case flow.EachKey:
		return "each key"
	case flow.OneKey:
		return Key(target)
	}
	return For(receiver).Say("all deliveries")
}
