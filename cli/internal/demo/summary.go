package demo

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
)

// Summary counts the outcomes of all deliveries.
type Summary struct {
	Events       int     `json:"events"`
	Deliveries   int     `json:"deliveries"`
	Succeeded    int     `json:"succeeded"`
	Failed       int     `json:"failed"`
	LostMessages int     `json:"lost_messages"` // they were in the Redis when it was killed
	SentAgain    int     `json:"sent_again"`    // messages, because an earlier one was lost
	Refused      int     `json:"refused"`       // messages that came late or twice
	Runs         int     `json:"runs"`
	Retried      int     `json:"retried"`
	DoubleRuns   int     `json:"double_runs"` // runs that began while another run had a valid lease
	Reserved     int     `json:"reserved"`    // deliveries of the transactional receiver that succeeded
	Rows         int     `json:"rows"`        // written by the transactional receiver
	MustFail     int     `json:"must_fail"`   // deliveries of the receiver that always fails
	Seconds      float64 `json:"seconds"`
}

// Check returns an error if a delivery is missing or has an unexpected outcome.
func (s Summary) Check() error {
	var errs []error
	check := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	check(s.Deliveries > 0, "there are no deliveries")
	check(s.Succeeded+s.Failed == s.Deliveries,
		"%d succeeded and %d failed, want %d in total", s.Succeeded, s.Failed, s.Deliveries)
	check(s.Failed == s.MustFail, "%d failed, want %d", s.Failed, s.MustFail)
	check(s.DoubleRuns == 0, "%d runs began while another run had a valid lease", s.DoubleRuns)
	check(s.Rows == s.Reserved, "the transactional receiver wrote %d rows for %d deliveries", s.Rows, s.Reserved)
	return errors.Join(errs...)
}

// Print writes the summary as a table.
func (s Summary) Print(out io.Writer) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	row := func(what string, n any, note string) { fmt.Fprintf(table, "  %s\t%v\t%s\n", what, n, note) }
	fmt.Fprintln(out)
	if s.LostMessages > 0 {
		fmt.Fprintf(out, "Redis was killed with %d messages in it, and came back empty.\n", s.LostMessages)
		fmt.Fprintf(out, "No delivery was lost, because each one is a row in the database until it is done.\n\n")
	}
	row("events", s.Events, "fired in transactions, as an application does")
	row("deliveries", s.Deliveries, "one for each receiver and target")
	row("  succeeded", s.Succeeded, "")
	row("  failed", s.Failed, "one receiver always fails: 3 attempts, then failed")
	row("retried", s.Retried, "one receiver fails twice and then succeeds")
	row("sent again", s.SentAgain, "messages, because the queue lost an earlier one")
	row("runs", s.Runs, fmt.Sprintf("%d of them overlapped with another run of the same delivery", s.DoubleRuns))
	row("transactional rows", s.Rows, fmt.Sprintf("for %d deliveries: exactly once", s.Reserved))
	row("seconds", fmt.Sprintf("%.1f", s.Seconds), "")
	table.Flush()
	fmt.Fprintln(out)
}

// enter records the start of a run, and leave its end. The context of a run ends before
// its lease, so no other run of the delivery may begin earlier.
func (d *demo) enter(ctx context.Context, delivery *waybill.Delivery) (leave func()) {
	if other, runs := d.running.Swap(delivery.ID, ctx); runs && other.(context.Context).Err() == nil {
		d.doubleRuns.Add(1)
	}
	return func() { d.running.CompareAndDelete(delivery.ID, ctx) }
}

// summary counts the outcomes in the database.
func (d *demo) summary(ctx context.Context, elapsed time.Duration) (Summary, error) {
	s := Summary{
		Events: len(d.Events), LostMessages: d.outage.lost, DoubleRuns: int(d.doubleRuns.Load()),
		Seconds: elapsed.Seconds(),
	}
	deliveries, err := d.store.Deliveries(ctx, store.Filter{Limit: -1})
	if err != nil {
		return s, err
	}
	s.Deliveries = len(deliveries)
	for _, delivery := range deliveries {
		s.Runs += delivery.Attempts + delivery.LostRuns
		s.Retried += delivery.Attempts - 1
		switch {
		case delivery.Status == waybill.Succeeded && delivery.Receiver == transactional:
			s.Reserved++
			s.Succeeded++
		case delivery.Status == waybill.Succeeded:
			s.Succeeded++
		case delivery.Status == waybill.Failed:
			s.Failed++
		}
		if delivery.Receiver == alwaysFails {
			s.MustFail++
		}
	}
	s.Refused = int(d.refused.Load())
	s.SentAgain = int(d.sent.Load()) - s.Deliveries - s.Retried
	err = d.inTx(ctx, func(ctx context.Context, tx *sql.Tx) error {
		return tx.QueryRowContext(ctx, "SELECT count(*) FROM "+d.table).Scan(&s.Rows)
	})
	return s, err
}
