package plot

import (
	"encoding/xml"
	"errors"
	"io"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// sample uses all features of a chart.
func sample() Chart {
	return Chart{
		Title: "Leases & <waits>", Subtitle: "of a burst", XLabel: "lease (seconds)", XMax: 100,
		Panels: []Panel{
			{Label: "Seconds", Max: 50, Lines: []Line{
				{Name: "up", Color: Blue, Points: []Point{{0, 0}, {100, 100}}},
				{Name: "gap", Color: Grey, Points: []Point{{0, 10}, {20, 10}, {30, math.NaN()}, {40, 10}, {100, 10}}},
			}},
			{Label: "Copies", Max: 28_000, Lines: []Line{{Name: "down", Color: Red, Points: []Point{{0, 40_000}, {50, 100}, {100, 0}}}}},
		},
		Marks: []Mark{{X: 0, Label: "none", Color: Black}, {X: 60, Label: "yours", Color: Green}, {X: 100, Label: "as long as can be", Color: Red}},
	}
}

func TestSVG(t *testing.T) {
	t.Parallel()
	first, second := sample().SVG(), sample().SVG()
	if first != second {
		t.Error("the same chart gave different bytes")
	}
	var texts []string
	lines := 0
	for decoder := xml.NewDecoder(strings.NewReader(first)); ; {
		token, err := decoder.Token()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		switch token := token.(type) {
		case xml.StartElement:
			if token.Name.Local == "polyline" {
				lines++
			}
		case xml.CharData:
			texts = append(texts, strings.TrimSpace(string(token)))
		}
	}
	for _, want := range []string{"Leases & <waits>", "of a burst", "lease (seconds)", "Seconds", "Copies", "none", "yours", "as long as can be", "gap", "20,000", "100"} {
		if !slices.Contains(texts, want) {
			t.Errorf("the chart has no text %q", want)
		}
	}
	// The grids, ticks, marks, legends and curves.
	if want := 6 + 3 + 11 + 6 + 9 + 4; lines != want {
		t.Errorf("%d lines, want %d", lines, want)
	}
}

// A page has its own headings, so the title is only in the element for screen readers.
func TestWidth(t *testing.T) {
	t.Parallel()
	chart := sample()
	chart.Width = 440
	if svg := chart.SVG(); !strings.Contains(svg, `<svg xmlns="http://www.w3.org/2000/svg" width="440"`) || strings.Count(svg, "of a burst") != 1 {
		t.Errorf("a chart of 440 pixels: %.300s", svg)
	}
}

func TestTicks(t *testing.T) {
	t.Parallel()
	if diff := cmp.Diff([]float64{0, 500, 1000, 1500, 2000}, ticks(2000, 5)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	for _, test := range []struct{ most, want float64 }{{1828, 2000}, {3158, 4000}, {42_000, 50_000}, {0.7, 0.8}, {10, 10}, {0, 1}} {
		if got := Limit(test.most, 5); math.Abs(got-test.want) > 1e-9 {
			t.Errorf("an axis up to %v ends at %v, want %v", test.most, got, test.want)
		}
	}
}

func TestNumber(t *testing.T) {
	t.Parallel()
	for value, want := range map[float64]string{0: "0", 7: "7", 999: "999", 1000: "1,000", 28_000: "28,000", 1_234_567.5: "1,234,567.5", 0.05: "0.05", -12_918: "-12,918", 4.714: "4.71"} {
		if got := Number(value); got != want {
			t.Errorf("%v is written %s, want %s", value, got, want)
		}
	}
}
