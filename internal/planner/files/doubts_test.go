package files

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func doubtsOf(jobs *Jobs) string { return jobs.Missing + strings.Join(jobs.Doubts, " ") }

func TestAGuessIsADoubtUntilAFlagSettlesIt(t *testing.T) {
	t.Parallel()
	stairs := "Time,jobs_total\n"
	for i := range 40 {
		stairs += fmt.Sprintf("%d,%d\n", 1772616600+15*i, 600*(1+i/4))
	}
	for _, c := range []struct {
		text, flag string
		format     Format
	}{
		{chart("Time,enqueued\n", "@,%[2]d\n"), "--count-unit s", Format{CountUnit: "s"}},
		{chart("Time,Messages published\n", "@,%[2]d\n"), "--count-unit row", Format{CountUnit: "row"}},
		{stairs, "--interval 1m", Format{Interval: "1m"}},
		{stairs, "--interval 15s", Format{Interval: "15s"}},
		{"started_at,run_s\n1772616600,1\n", "--time-column", Format{TimeColumn: "started_at"}},
		{"at,count,run_s\n1772616600,7,1\n", "--count-unit none", Format{CountUnit: "none"}},
		{"created,started,finished\n1772616600,1772616601,1772616601\n", "--run", Format{WithoutRuns: true}},
	} {
		if got := doubtsOf(mustRead(t, c.text, Format{})); !strings.Contains(got, c.flag) {
			t.Errorf("%.50q: the doubt %q doesn't name %s", c.text, got, c.flag)
		}
		if got := doubtsOf(mustRead(t, c.text, c.format)); got != "" {
			t.Errorf("%.50q with %s: %s", c.text, c.flag, got)
		}
	}
	for _, name := range []string{"count", "num_jobs", "NumberOfMessagesSent", "jobs_per_minute", "rate(a[1m])"} {
		if got := doubtsOf(mustRead(t, chart("Time,"+name+"\n", "@,%[2]d\n"), Format{})); got != "" {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestJobsBeforeTheFirstValueOfANewCounterAreMissed(t *testing.T) {
	t.Parallel()
	for first, want := range map[int]bool{5: false, 3000: true} {
		text := chart("Series,Time,Value\n", "a,@,%[4]d\n") + fmt.Sprintf("b,2026-03-04 09:35:00,%d\n", first)
		if got := doubtsOf(mustRead(t, text, Format{CountUnit: "total"})); (got != "") != want {
			t.Errorf("with a first value of %d: %q", first, got)
		}
	}
}

func TestAnUnknownUnitGetsAQuestion(t *testing.T) {
	t.Parallel()
	long := "Time,mail\n"
	for i := range 600 {
		long += fmt.Sprintf("%d,1.2 p/s\n", 1772616600+60*i)
	}
	for _, value := range []string{"450 mp/s", "450 µp/s", "2 Gp/s", "30 p/min"} {
		for _, f := range []Format{{}, {CountUnit: "s"}} {
			if _, err := read(long+"1772652600,"+value, f); err == nil || !strings.Contains(err.Error(), "without formatting") {
				t.Errorf("%s with %+v: %v", value, f, err)
			}
		}
	}
	for unit, isKnown := range map[string]bool{"req/s": true, "Messages/s": true, "mps": true, "emails/s": true, "orders/s": true, "morders/s": false, "mp/s": false, "keys/s": false, "kb/s": false} {
		text := chart("Time,mail\n", "@,%[2]d "+unit+"\n")
		if _, err := read(text, Format{}); (err == nil) != isKnown || (err != nil && !strings.Contains(err.Error(), "--count-unit")) {
			t.Errorf("%s: %v", unit, err)
		} else if got := countIn(mustRead(t, text, Format{CountUnit: "s"}), time.Minute); !slices.Equal(got, perMinute) {
			t.Errorf("%s with --count-unit: %v", unit, got)
		}
	}
}

func TestCloudWatchDescribesItsSeries(t *testing.T) {
	t.Parallel()
	header := func(full, label string) string {
		return "Id,m1\nStatusCode,Complete\nMessages,\nFull label," + full + "\nLabel," + label + "\n"
	}
	for full, label := range map[string]string{"AWS/ApiGateway 4XXError Sum 60": "4xx replies", "4XXError Sum 60": "400", "Shop Orders Sum 60": "enqueued"} {
		jobs := mustRead(t, chart(header(full, label), "@,%[1]d\n"), Format{})
		if got := countIn(jobs, time.Minute); !slices.Equal(got, perMinute) || doubtsOf(jobs) != "" {
			t.Errorf("%s: %v, %q", label, got, doubtsOf(jobs))
		}
	}
	// CloudWatch leaves out the periods without data.
	sparse := header("Shop Orders Sum 60", "mail") + "2026/03/04 09:30:00,50\n2026/03/04 09:40:00,70\n2026/03/04 09:50:00,60\n"
	if jobs := mustRead(t, sparse, Format{}); len(jobs.Due) != 180 || jobs.Interval != time.Minute {
		t.Errorf("with gaps: %d jobs in intervals of %s", len(jobs.Due), jobs.Interval)
	}
	for _, full := range []string{"Shop Orders Average 60", "ApproximateNumberOfMessagesVisible Sum 60", "NumberOfMessagesDeleted Sum 60", "AWS/Lambda Duration Sum 60"} {
		if _, err := read(chart(header(full, "mail"), "@,%[1]d\n"), Format{}); err == nil || !strings.Contains(err.Error(), "--count-unit") {
			t.Errorf("%s: %v", full, err)
		}
	}
}

func TestAWorkersClockCanBeBehind(t *testing.T) {
	t.Parallel()
	const header, job = "created_at,attempted_at,finalized_at\n", "1772616600,1772616610,%.3f\n"
	for other, matters := range map[float64]bool{0.03: true, 2: false} {
		jobs := mustRead(t, header+strings.Repeat(fmt.Sprintf(job+job, 1772616610-0.02, 1772616610+other), 50), Format{})
		if slices.Min(jobs.Runs) != 0 || strings.Contains(doubtsOf(jobs), "20ms") != matters {
			t.Errorf("beside runs of %g s, the shortest is %s, and the doubt %q", other, slices.Min(jobs.Runs), doubtsOf(jobs))
		}
	}
	if got, err := read(header+fmt.Sprintf(job, 1772616610-3600.0), Format{}); err == nil {
		t.Errorf("with an end in another time zone: %s", got)
	}
}

func TestWholeSecondsHaveOneReading(t *testing.T) {
	t.Parallel()
	text := "enqueued_at,run_s\n"
	for i := range 400 {
		text += fmt.Sprintf("%d,1\n", 1772616600+i/10)
	}
	if jobs := mustRead(t, text, Format{}); jobs.Interval != time.Second || jobs.OtherDue != nil {
		t.Errorf("the interval is %s, and the other reading has %d jobs", jobs.Interval, len(jobs.OtherDue))
	}
}
