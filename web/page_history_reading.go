package web

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/internal/base/panics"
	"github.com/waybill-go/waybill/ops"
)

// A slow history must not delay the problems above its chart, so a page only waits for chartTimeout. If the read ended with
// the page, a statement that takes longer than that would never finish, however often the browser asked. So the read
// continues on its own, and a later request picks up the result. app.js keeps asking while a chart is loading.
const (
	chartTimeout     = 5 * time.Second
	longestChartRead = time.Minute
	chartReads       = 3 // at a time, because they outlive their pages and may share the application's pool
)

// chartState says why a chart doesn't have its history.
type chartState struct {
	Error   string `json:"error,omitempty"`
	Loading bool   `json:"loading,omitempty"` // it is still being read, so ask again
}

// chartData is the outcome of a read.
type chartData struct {
	history any
	err     error
	took    time.Duration
}

// lifetime only keeps a result that a page may have missed. The others are read again, to agree with their page's report.
func (c chartData) lifetime() time.Duration {
	if c.took < chartTimeout/2 {
		return 0
	}
	return longestRest
}

// readForChart returns the data of a chart, or else what the page shows in its place.
func readForChart[T any](
	r *request, read func(context.Context, *ops.Report, string, time.Duration) (*T, error),
	report *ops.Report, receiver string, shown chartRange,
) (*T, chartState) {
	d, q := r.dashboard, question{address: fmt.Sprintf("%T %s %s", new(T), shown.Name, receiver)}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), longestChartRead)
	done := make(chan chartData, 1)
	go func() {
		defer cancel()
		answer, err := d.charts.get(ctx, q, func() (any, error) {
			began := time.Now()
			history, err := d.inTurn(ctx, func() (any, error) { return read(ctx, report, receiver, shown.span) })
			return chartData{history, err, time.Since(began)}, nil
		})
		if err != nil {
			answer = chartData{err: err}
		}
		done <- answer.(chartData)
	}()
	select {
	case data := <-done:
		if data.err != nil {
			r.logFailure(data.err)
			return nil, chartState{Error: data.err.Error()}
		}
		return data.history.(*T), chartState{}
	case <-time.After(chartTimeout):
	case <-r.Context().Done():
	}
	return nil, chartState{Error: "the figures have not all been read yet: ask again in a few seconds", Loading: true}
}

// inTurn runs one of the chartReads.
func (d *dashboard) inTurn(ctx context.Context, read func() (any, error)) (history any, err error) {
	defer panics.Catch(&err) // net/http would only catch it in the request's own goroutine
	select {
	case d.chartTurns <- struct{}{}:
		defer func() { <-d.chartTurns }()
		history, err = read()
		hasTimedOut := err != nil && ctx.Err() != nil
		if !hasTimedOut {
			return history, err
		}
	case <-ctx.Done():
	}
	return nil, errors.New("the database didn't return its figures within a minute")
}

func (p *overviewPage) isLoading() bool { return p.Chart.Loading }
func (p *receiverPage) isLoading() bool { return p.Chart.Loading || p.RunTimes.Loading }
