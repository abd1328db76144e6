package planner

import (
	"encoding/xml"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/planner/plot"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/sizing"
)

func TestChartsAgreeWithTheAnswer(t *testing.T) {
	t.Parallel()
	for seed := range soak.Size(60, 2000) {
		q := randomQuestion(seed)
		if err := checkChart(q, mustAnswer(t, q)); err != nil {
			t.Errorf("%+v: %v", q, err)
		}
	}
}

func checkChart(q Question, r *Report) error {
	sheet := r.Sheet()
	if svg := sheet.SVG(); strings.Contains(svg, "NaN") || strings.Contains(svg, "Inf") {
		return errors.New("a number in the SVG is not finite")
	}
	near := func(got, want float64) bool { return math.Abs(got-want) <= 1e-6*want }
	unitOf := func(label string) float64 {
		_, name, _ := strings.Cut(label, "(")
		return map[string]float64{"milliseconds)": 0.001, "seconds)": 1, "minutes)": 60, "hours)": hour, "days)": day}[name]
	}
	if backlog := sheet; r.Load.Backlog > 0 && !r.Endless() {
		band := backlog.Panels[0].Areas[0]
		for want, points := range map[float64][]plot.Point{r.End: band.Lower, r.LatestEnd: band.Upper} {
			last := points[len(points)-1]
			if points[0].Y != float64(r.Load.Backlog) || last.Y != 0 || !near(last.X*unitOf(backlog.XLabel), q.Outage.Seconds()+want) {
				return fmt.Errorf("the backlog goes from %v to %v, want it gone after %v s", points[0], last, want)
			}
		}
	}
	return nil
}

// 20 slots start 20 deliveries at once, and then 10 per second.
func TestABurstWithoutArrivalsHasWaits(t *testing.T) {
	t.Parallel()
	q := Question{Load: sizing.NewLoad(1000)}
	q.Load.Workers, q.Load.Run = 20, 2*time.Second
	if usual, long := mustAnswer(t, q).waits(); usual != 48 || long != 97 {
		t.Errorf("the waits are %v and %v s, want 48 and 97", usual, long)
	}
}

func TestALaneNameStaysTextInTheSheet(t *testing.T) {
	t.Parallel()
	const lane = `</text><script>alert("&")</script>`
	report := mustAnswer(t, randomQuestion(1))
	report.Live = &Lane{Lane: lane}
	sheet := report.Sheet()
	var document struct {
		Title   string   `xml:"title"`
		Texts   []string `xml:"text"`
		Scripts []string `xml:"script"`
	}
	if err := xml.Unmarshal([]byte(sheet.SVG()), &document); err != nil {
		t.Fatal(err)
	}
	if len(document.Scripts) > 0 || !strings.Contains(document.Title, lane) || !strings.Contains(document.Texts[0], lane) {
		t.Errorf("the sheet has %+v", document)
	}
}

func TestABacklogWithinTheMeasuringErrorIsNotSaidToGrow(t *testing.T) {
	t.Parallel()
	q := Question{Load: sizing.NewLoad(500)}
	q.Load.Drain, q.Load.Samples, q.Load.Arrivals = 5.43, 300, 5.05
	if svg := mustAnswer(t, q).Sheet().SVG(); !strings.Contains(svg, "may never clear") || strings.Contains(svg, "keeps growing") {
		t.Error(svg)
	}
}
