package planner

import (
	"math"
	"strings"

	"github.com/waybill-go/waybill/internal/planner/plot"
)

// SheetOf returns the answer as figures and charts, for the dashboard and for a file. lane may be empty. The charts are
// the backlog over time, the wait by slots if the slots are known, and the queue leases if relays have no window.
func SheetOf(r *Report, lane string) (plot.Sheet, error) {
	answer := r.answer()
	sheet := plot.Sheet{Title: answer[0], Footnote: r.Input()}
	if lane != "" {
		sheet.Title = "Lane " + lane + ": " + sheet.Title
	}
	if len(answer) > 1 && (r.Replay != nil || r.advice() != "") {
		sheet.Subtitle = answer[1]
	}
	if p := r.Replay; p != nil {
		sheet.Figures, sheet.Charts = p.figures(), []plot.Chart{p.trafficChart(), p.workersChart()}
		sheet.Footnote = strings.Join(append(answer[min(2, len(answer)):], sheet.Footnote), " ")
	} else {
		sheet.Figures, sheet.Charts = r.figures(), []plot.Chart{r.backlogChart()}
		if r.Load.Workers > 0 {
			sheet.Charts = append(sheet.Charts, r.slotsChart())
		}
	}
	if !r.withoutWindow() {
		return sheet, nil
	}
	const points = 100
	leases, err := r.Chart(points)
	sheet.Charts = append(sheet.Charts, leases)
	return sheet, err
}

func (r *Report) withoutWindow() bool {
	return r.question.NoWindow || (r.question.Live != nil && r.question.Live.NoWindow)
}

// figures returns the main results. The first one's colour rates the slots.
func (r *Report) figures() []plot.Figure {
	usual, long := r.waits()
	median := plot.Figure{Label: "p50 wait", Value: About(usual), Note: "until a run starts"}
	longest := plot.Figure{Label: r.percentile() + " wait", Value: About(long), Note: median.Note}
	switch {
	case r.tooCloseToTell():
		median.Value, median.Note, longest.Value, longest.Note = "–", "may grow", "–", "may grow"
	case r.endless:
		median.Value, median.Note, longest.Value, longest.Note = "∞", "keeps growing", "∞", "keeps growing"
	}
	return []plot.Figure{r.slotsFigure(), r.utilization(), median, longest, r.endFigure(), r.leaseFigure()}
}

func (r *Report) endFigure() plot.Figure {
	end := plot.Figure{Label: "Backlog gone in", Value: About(r.End), Note: r.percentile() + ": " + About(r.LatestEnd)}
	switch {
	case r.tooCloseToTell():
		end.Value, end.Note, end.Color = "Unknown", "workers barely keep up", plot.Red
	case r.endless:
		end.Value, end.Note, end.Color = "Never", "workers can't keep up", plot.Red
	case r.Load.Backlog == 0:
		end.Value, end.Note = "–", "there is no backlog"
	case r.Within > 0 && r.LatestEnd > r.Within:
		end.Color = r.rating()
	}
	return end
}

// rating returns red if the slots miss the goal, amber if they may miss it, green if they meet it, and "" without a goal.
func (r *Report) rating() string {
	switch {
	case r.endless || r.waitsTooLong() || (r.Within > 0 && r.End > r.Within):
		return plot.Red
	case r.TooFewSlots() || r.Saturated || r.AllSlots() < r.advised():
		return plot.Amber
	case r.advised() == 0:
		return ""
	}
	return plot.Green
}

func (r *Report) slotsFigure() plot.Figure {
	figure, q := plot.Figure{Label: "Slots needed", Value: "–", Color: r.rating()}, r.question
	if r.advised() > 0 {
		figure.Value = Count(r.advised())
	}
	var notes list
	notes.add(r.advised() == 0 && r.Within == 0 && r.Load.Backlog > 0, "no deadline")
	notes.add(r.Slots == 0 && r.UsualSlots > 0, "typically")
	notes.add(r.RateNeeded > 0, "at "+rateText(r.RateNeeded))
	notes.add(q.Running > 0, Count(q.Running)+" running")
	notes.add(q.Load.Workers > 0 && q.Load.Workers != q.Running, Count(q.Load.Workers)+" planned")
	figure.Note = strings.Join(notes, ", ")
	return figure
}

// utilization returns how much of the capacity the new deliveries use. A backlog uses all the rest while it lasts.
func (r *Report) utilization() plot.Figure {
	share := r.question.Load.Arrivals / r.rate()
	figure := plot.Figure{Label: "Utilization", Note: "capacity: " + rateText(r.rate())}
	switch {
	case r.endless:
		figure.Color = plot.Red
	case r.Load.Backlog > 0 && share == 0:
		share, figure.Note = 1, "during the backlog"
	case r.Saturated:
		figure.Color = plot.Amber
	case r.Load.Backlog > 0:
		figure.Note = "after the backlog"
	}
	figure.Value = plot.Number(math.Round(100*share)) + "%"
	if share > 0 && share < 0.005 {
		figure.Value = "<1%"
	}
	return figure
}

func (r *Report) leaseFigure() plot.Figure {
	figure := plot.Figure{Label: "Queue lease", Value: Span(r.Judged), Note: string(LongEnough)}
	switch verdict := judge(r.Answer); {
	case !r.withoutWindow() && r.Load.Lease == 0:
		figure.Value = "Default"
	case !r.withoutWindow():
	case r.endless:
		figure.Value, figure.Note, figure.Color = "–", "none is long enough", plot.Red
	case r.Load.Lease == 0:
		figure.Note = "needed with --no-window"
	case verdict == Tight:
		figure.Note, figure.Color = "tight, use "+Span(math.Ceil(r.Wait/tightShare)), plot.Amber
	case verdict == TooShort:
		figure.Note, figure.Color = "too short, use "+Span(r.Lease), plot.Red
	}
	return figure
}

// waits returns the median wait for a slot, and the wait at the confidence. Package sizing only has those of new
// deliveries, so if there are none, they are the waits of the backlog's own deliveries.
func (r *Report) waits() (usual, long float64) {
	if r.question.Load.Arrivals > 0 || r.endless {
		return r.UsualWait, r.LongWait
	}
	wait := func(share float64) float64 {
		ahead := share * float64(r.Load.Backlog)
		wait := max(0, ahead-float64(r.Load.Workers)) / r.Load.Drain
		if r.limit > 0 { // it lets the deliveries of one second start at once
			wait = max(wait, ahead/r.limit-1)
		}
		return wait
	}
	return wait(0.5), wait(r.Load.Confidence)
}
