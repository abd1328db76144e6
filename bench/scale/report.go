package main

import (
	"fmt"
	"io"
	"strings"
)

// report has the results of the selected cases.
type report struct {
	Capacity  []need       `json:"capacity,omitempty"`
	Rates     []result     `json:"rates,omitempty"`
	Databases []sized      `json:"databases,omitempty"`
	Sizes     []comparison `json:"sizes,omitempty"`
	Memory    []footprint  `json:"memory,omitempty"`
	Keys      []keyFigures `json:"keys,omitempty"`
}

// print writes the tables in Markdown.
func (r report) print(out io.Writer) {
	table(out, r.Capacity, "deliveries a second | PostgreSQL cores | program cores | Redis cores | firing connections | Waybill's connections | WAL a second | disk a day",
		func(n need) []string {
			rate := whole(n.Rate)
			if !n.Reached {
				rate += " (only calculated)"
			}
			return []string{rate, short(n.Postgres), short(n.Process), short(n.Redis), whole(n.Firing), whole(n.Connections), size(n.WAL), size(n.Disk)}
		})
	const costs = "deliveries a second | CPU: PostgreSQL | program | Redis | buffers | WAL"
	table(out, r.Rates, costs+" | disk | firing transaction", func(r result) []string {
		return append(r.cells(), size(r.Disk), short(r.Transaction)+" ms")
	})
	table(out, r.Databases, "databases | "+costs, func(s sized) []string { return append([]string{fmt.Sprint(s.Size)}, s.cells()...) })
	table(out, r.Sizes, "growth | CPU in µs: PostgreSQL | program | buffers | WAL in kB | p50 in ms | p99 in ms", func(c comparison) []string {
		a, b := c.Usual, c.Large
		return []string{
			whole(float64(a.Size)) + " → " + whole(float64(b.Size)) + " " + c.What,
			change(a.Postgres, b.Postgres), change(a.Process, b.Process), change(a.Buffers, b.Buffers), change(a.WAL/1e3, b.WAL/1e3),
			change(a.P50, b.P50), change(a.P99, b.P99),
		}
	})
	table(out, r.Memory, "deliveries | live heap | all memory of Go | goroutines", func(f footprint) []string {
		return []string{whole(float64(f.Deliveries)), size(float64(f.Heap)), size(float64(f.Total)), fmt.Sprint(f.Goroutines)}
	})
	table(out, r.Keys, "keys due together | fired a second | FireAll | peak heap | longest edit | buffers of an idle look", func(k keyFigures) []string {
		return []string{
			whole(float64(k.Keys)), whole(k.Rate), whole(k.FireAllRate), size(k.Heap), whole(k.LongestEdit) + " ms",
			fmt.Sprintf("%.0f with 10 keys, %.0f with %s", k.FewBuffers, k.IdleBuffers, whole(float64(k.IdleKeys))),
		}
	})
}

func (r result) cells() []string {
	return []string{
		whole(r.Rate), whole(r.Postgres) + " µs", whole(r.Process) + " µs", whole(r.Redis) + " µs",
		whole(r.Buffers), size(r.WAL),
	}
}

func table[T any](out io.Writer, rows []T, head string, cells func(T) []string) {
	if len(rows) == 0 {
		return
	}
	fmt.Fprintf(out, "| %s |\n|%s\n", head, strings.Repeat("---|", strings.Count(head, "|")+1))
	for _, row := range rows {
		fmt.Fprintf(out, "| %s |\n", strings.Join(cells(row), " | "))
	}
	fmt.Fprintln(out)
}

// change returns the usual figure, and the factor to the one at the large size.
func change(usual, large float64) string {
	if usual == 0 {
		return "–"
	}
	return fmt.Sprintf("%s × %.2f", short(usual), large/usual)
}

func whole(n float64) string {
	text := fmt.Sprintf("%.0f", n)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

func short(n float64) string {
	switch {
	case n < 1:
		return fmt.Sprintf("%.2f", n)
	case n < 10:
		return fmt.Sprintf("%.1f", n)
	}
	return whole(n)
}

func size(bytes float64) string {
	units := []string{"B", "kB", "MB", "GB", "TB"}
	for ; bytes >= 1000 && len(units) > 1; bytes /= 1000 {
		units = units[1:]
	}
	return short(bytes) + " " + units[0]
}
