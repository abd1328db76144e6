//go:build system || soak

package main

import (
	"strings"
	"testing"
)

func TestCapacityIsCalculatedFromCosts(t *testing.T) {
	t.Parallel()
	at := func(rate, cpu float64) result {
		return result{cost: cost{Postgres: cpu, Process: cpu / 2, Redis: cpu / 10, WAL: 2000, Disk: 500}, Rate: rate, Transaction: 1.5}
	}
	var out strings.Builder
	report{Capacity: needsOf(at(100, 2000), at(990, 600), at(4000, 300))}.print(&out)
	const want = `
| 100 | 0.20 | 0.10 | 0.02 | 1 | 8 | 200 kB | 4.3 GB |
| 1,000 | 0.60 | 0.30 | 0.06 | 2 | 8 | 2.0 MB | 43 GB |
| 10,000 (only calculated) | 3.0 | 1.5 | 0.30 | 15 | 24 | 20 MB | 432 GB |
| 50,000 (only calculated) | 15 | 7.5 | 1.5 | 75 | 104 | 100 MB | 2.2 TB |
`
	if !strings.Contains(out.String(), want) {
		t.Errorf("got\n%s\nwant%s", &out, want)
	}
}

func TestWrongFlags(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"--cases due,x": `unknown case "x"`, "--scale NaN": "-scale NaN", "--scale 0": "-scale 0", "--runs 0": "above 0", "due": "unexpected",
	} {
		if _, err := parse(strings.Fields(args)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", args, err, want)
		}
	}
}
