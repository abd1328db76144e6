package files

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// In these files, @ stands for a date, an hour and a minute.
func read(text string, f Format) (string, error) {
	jobs, err := Read(strings.NewReader(strings.ReplaceAll(text, "@", "2026-03-04 09:30")), "jobs.csv", f)
	if err != nil {
		return "", err
	}
	return fmt.Sprint(jobs.Due, jobs.Runs), nil
}

const twoJobs = "[0s 2s] [1.5s 250ms]"

func TestFormsOfAnExport(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"unsorted":      "enqueued_at,duration_seconds\n@:02,0.25\n@:00,1.5\n",
		"with JSON":     "\"{a;b}\",\"x;1\",@:00,1.5s\n\"{a;b}\",\"x;1\",@:02,250ms\n",
		"NumPy":         "# enqueued_at,duration_ms\n1772616600,1500.0\n1772616602,250.0\n",
		"psql":          "id,args,created_at,finalized_at,duration\n1,\"{\"\"a\"\":\n1;2,3}\",@:00+00,@:09+00,00:00:01.5\n2,,@:02+00,,00:00:00.25\n",
		"psql's table":  " created_at | run_ms\n---+---\n @:00+01 |  1500\n @:02+01 |   250\n(2 rows)\n",
		"mysql":         "note\tenqueuedAt\tdurationMillis\n\t@:00.000000\t1500\na,b\t@:02.000000\t250\nx\tNULL\tNULL\n",
		"spreadsheet":   "\ufeffsep=;\r\nJobs;;\r\n;;\r\nZeit;Duration (s);Gr\xf6\xdfe\r\n24.03.2026 09:30:00;1,5;1\r\n24.03.2026 09:30:02;0,25;2",
		"start and end": "created_at,started_at,finished_at,latency_ms\n@:00,@:03,@:04.5,3000\n@:02,@:05,@:05.25,3000\n",
		"a latency":     "at,latency_ms,handler_ms\n@:00,7,1500\n@:02,7,250",
		"other length":  "created_at,started_at,finished_at,video_duration_s\n@:00,@:03,@:04.5,90\n@:02,@:05,@:05.25,60\n",
		"two ends":      "started,completed,finished,run_s\n@:00,@:20,@:01.5,1.5\n@:02,@:20,@:02.25,.25\n",
		"rounded ends":  "created_at,started_at,finished_at,send_duration_s\n@:00,@,@,1.5\n@:02,@,@,.25\n",
		"a service":     "created_at,service,started_at,finished_at\n@:00,mail,@:03,@:04.5\n@:02,mail,@:05,@:05.25\n",
		"pg-boss":       "created_on,start_after,started_on,completed_on\n@:00,@:00,@:03,@:04.5\n@:01,@:02,@:05,@:05.25\n",
		"process_at":    "created_at,process_at,run_s\n@:00,@:00,1.5\n@:01,@:02,.25\n",
		"only starts":   "started_at,finished_at\n@:00,@:01.5\n@:02,@:02.25\n",
		"scheduled":     "created_at,scheduled_at,run_s\n@:00,(null),1.5\n@:01,@:02,.25\n",
		"overdue":       "created_at,scheduled_at,run_s\n@:05,@:00,1.5\n@:07,@:00,.25\n",
		"date and time": "date,time,duration\n2026-03-04,23:59:59,00:00:01.5\n2026-03-05,00:00:01,0-00:00:00.25\n",
		"over midnight": "Date,Start,End\n24.03.2026,23:59:59,00:00:00.5\n25.03.2026,00:00:01,00:00:01.25\n",
		"channels":      "#exported,2026\nchannel,at,run_s\n#general,@:00,1.5\n#ops,@:02,.25\n",
		"only channels": "#general,@:00,1.5s\n#general,@:02,250ms\n",
		"month first":   "time,took\n3/12/26 11:59:59 PM,1.5s\n3/13/26 12:00:01 AM,250ms\n",
	} {
		if got, err := read(text, Format{}); got != twoJobs {
			t.Errorf("%s: %s, %v", name, got, err)
		}
	}
}

func TestALaterDateSettlesTheOrderOfEarlierOnes(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"at\n3/3/2026 09:30\n3/4/2026 09:30\n3/13/2026 09:30\n",
		"at\n3/3/2026 09:30\n4/3/2026 09:30\n13/3/2026 09:30\n",
	} {
		if got, err := read(text, Format{}); !strings.HasPrefix(got, "[0s 24h0m0s 240h0m0s]") {
			t.Errorf("%q: got %s, %v, want the second job after one day, and the third after ten", text, got, err)
		}
	}
}

func TestAFlagSettlesEachAmbiguity(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		text, flag string
		format     Format
	}{
		{"created_at,enqueued_at,run_s\n@,@:00,1.5\n@,@:02,.25", "--time-column", Format{TimeColumn: "enqueued_at"}},
		{"created_at,due_at,run_s\n@:00,@:50,1.5\n@:02,@:20,.25", "--time-column", Format{TimeColumn: "created_at"}},
		{"created,started,completed,finished\n@:00,@:03,@,@:04.5\n@:02,@:03,@,@:03.25", "--run-column", Format{RunColumn: "2,finished"}},
		{"at,run_s,elapsed_s\n@:00,1.5,7\n@:02,.25,7", "--run-column", Format{RunColumn: "2"}},
		{"started,finished,duration\n@:00,@:01.5,31s\n@:02,@:02.25,40s", "--run-column 1,2", Format{RunColumn: "1,2"}},
		{"started,finished,duration\n@:00,@:01.5,2ms\n@:02,@:02.25,1ms", "--run-column 1,2", Format{RunColumn: "1,2"}},
		{"started,completed,finished,run_s\n@:00,@:20,@:30,1.5\n@:02,@:20,@:30,.25", "--run-column 4", Format{RunColumn: "4"}},
		{"created_ms,run_s\n1772616600,1.5\n1772616602,.25", "--time-unit", Format{TimeUnit: "s"}},
		{"at,duration\n@:00,1500\n@:02,250", "--run-unit", Format{RunUnit: "ms"}},
		{"1772616600000|1.5\n1772616602000|0.25", "--run-unit", Format{RunUnit: "s"}},
		{"10,1.5s\n12,250ms", "--time-column", Format{TimeColumn: "1"}},
		{"@:00;6\n@:02;1", "--run-unit", Format{RunUnit: "250ms"}},
		{"timestamp,run_s\n0,1.5\n2000,.25", "--time-unit", Format{TimeUnit: "ms"}},
		{"at,run_s\n46085.500000000000,1.5\n46085.500023148148,.25", "--time-unit", Format{TimeUnit: "d"}},
		{"3/4/2026 23:59:59,1.5s\n4/4/2026 00:00:01,250ms", "--date-order", Format{DateOrder: "dmy"}},
		{"at;run_ms\n@:00;1.500\n@:02;250", "--decimal", Format{Decimal: "comma"}},
	} {
		if got, err := read(c.text, Format{}); err == nil || !strings.Contains(err.Error(), c.flag) {
			t.Errorf("%q: %s, %v; want an error that names %s", c.text, got, err, c.flag)
		}
		if got, err := read(c.text, c.format); got != twoJobs {
			t.Errorf("%q with %s: %s, %v", c.text, c.flag, got, err)
		}
	}
}

func TestAMistakeNamesItsLine(t *testing.T) {
	t.Parallel()
	for _, row := range []string{"soon,1", "Total,2", "# a comment", "@,-1", "@,1,5", "@,Inf", "@,\"1", "0001-01-01 00:00:00,1"} {
		if _, err := read("at,run_s\n@,1\n@,1\n"+row, Format{}); err == nil || !strings.HasPrefix(err.Error(), "jobs.csv:4: ") {
			t.Errorf("%s: %v", row, err)
		}
	}
}

func TestAStrayQuoteDoesNotSwallowRows(t *testing.T) {
	t.Parallel()
	if got, err := read("at\tnote\trun_s\n@\t\"a\t1\n@\tb\t1\n@\t\"c\t1\n", Format{}); !errors.Is(err, errOpenQuote) {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestAListOfNumbersIsInSeconds(t *testing.T) {
	t.Parallel()
	if got, err := read("45000.123456\n45002.123456\n", Format{}); got != "[0s 2s] []" {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestJobsWithTheSameTimeAreMixed(t *testing.T) {
	t.Parallel()
	jobs, err := Read(strings.NewReader(strings.Repeat("0,1s\n0,3s\n", 200)), "jobs.csv", Format{TimeColumn: "1"})
	if err != nil {
		t.Fatal(err)
	}
	if short := len(where(jobs.Runs[:200], func(run time.Duration) bool { return run == time.Second })); short < 80 || short > 120 {
		t.Errorf("the first half has %d of the 200 short runs", short)
	}
}

func TestTimesOfRunsGetAWarning(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]bool{"started_at": true, "finishedAt": true, "scheduled_start": false, "time": false} {
		jobs, err := Read(strings.NewReader(name+",run_s\n1772616600,1\n"), "jobs.csv", Format{})
		if err != nil || strings.Contains(fmt.Sprint(jobs.Doubts), "hides their bursts") != want {
			t.Errorf("%s: %+v, %v", name, jobs, err)
		}
	}
}

func TestTimesOfKibana(t *testing.T) {
	t.Parallel()
	text := `"@timestamp",took` + "\n" + `"Mar 4, 2026 @ 09:30:00.000",1.5s` + "\n" + `"Mar 4, 2026 @ 09:30:02.000",250ms`
	if jobs := mustRead(t, text, Format{}); fmt.Sprint(jobs.Due, jobs.Runs) != twoJobs {
		t.Errorf("got %+v", jobs)
	}
}

func TestDaysInARunTime(t *testing.T) {
	t.Parallel()
	if got, err := read("Submit|Elapsed\n@:00|1-02:00:00\n@:02|00:01:00\n", Format{}); got != "[0s 2s] [26h0m0s 1m0s]" {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestAMissingRunTimeIsFilledIn(t *testing.T) {
	t.Parallel()
	for _, value := range []string{"", "nan", "(null)"} {
		jobs := mustRead(t, "at,run_s\n1772616600.5,1\n1772616601,"+value, Format{})
		if fmt.Sprint(jobs.Runs) != "[1s 1s]" || !strings.Contains(fmt.Sprint(jobs.Notes), "1 missing run time") {
			t.Errorf("%q: %+v", value, jobs)
		}
	}
}

func TestAHeaderIsNeverData(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"50%", "99.9%", "404", "2xx", "1m", "0.5", "1st try", "10.0.0.1:80", "2026-03-04", "-1"} {
		for _, text := range []string{
			"at,run_s,NAME\n@:00,1.5,7\n@:02,.25,8\n",
			"NAME,at,run_s\n7,@:00,1.5\n8,@:02,.25\n",
			"2026 report\nat;run_s;NAME\n1772616600;1.5;7\n1772616602;.25;8\n",
			"Jobs,March\nat,run_s,NAME\n@:00,1.5,7\n@:02,.25,8\n",
			"offset_s,run_s,NAME\n10,1.5,7\n12,.25,8\n",
			"# at,run_s,NAME\n@:00,1.5,7\n@:02,.25,8\n",
		} {
			text = strings.Replace(text, "NAME", name, 1)
			if got, err := read(text, Format{}); got != twoJobs {
				t.Errorf("%q: %s, %v", text, got, err)
			}
		}
	}
	const oddFirstRow = "offset_s,queue,run_s\n10,mail,1.5\n12,7,.25\n"
	if got, err := read(oddFirstRow, Format{}); got != twoJobs {
		t.Errorf("%q: %s, %v", oddFirstRow, got, err)
	}
	const pandas = "0,1\n@:00,1.5s\n@:02,250ms\n"
	if got, err := read(pandas, Format{}); got != "[0s 2s] []" {
		t.Errorf("%q: %s, %v", pandas, got, err)
	}
}

// timedJobs has 1,000 jobs that run for 200 ms. Their column duration_ms says so for the first 600, and then says late.
func timedJobs(precision time.Duration, late int) string {
	text := "created_at,started_at,finished_at,duration_ms\n"
	for i := range 1000 {
		start, duration := time.Unix(1772616600, 0).UTC().Add(time.Duration(i)*737*time.Millisecond), 200
		if i >= 600 {
			duration = late
		}
		stamp := func(at time.Time) string { return at.Truncate(precision).Format(time.RFC3339Nano) }
		text += fmt.Sprintf("%s,%[1]s,%s,%d\n", stamp(start), stamp(start.Add(200*time.Millisecond)), duration)
	}
	return text
}

func TestARunTimeHasToAgreeWithItsStartAndEnd(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		precision time.Duration
		late      int
		agrees    bool
	}{
		{time.Millisecond, 200, true}, {time.Second, 200, true}, {time.Minute, 200, true},
		{time.Millisecond, 170, true}, // it leaves out the queue's own work
		{time.Millisecond, 5000, false}, {time.Second, 1000, false}, {time.Minute, 600_000, false},
	} {
		text := timedJobs(c.precision, c.late)
		_, err := read(text, Format{})
		if (err == nil) != c.agrees || (err != nil && !strings.Contains(err.Error(), "--run-column 2,3")) {
			t.Errorf("%+v: %v", c, err)
		}
		for _, f := range []Format{{RunColumn: "2,3"}, {RunColumn: "duration_ms"}, {WithoutRuns: true}} {
			mustRead(t, text, f)
		}
	}
}

func TestALatencyIsOnlyARunTimeIfItIsChosen(t *testing.T) {
	t.Parallel()
	for column, want := range map[string]string{"": "[0s 2s] []", "latency_ms": twoJobs} {
		if got, err := read("at,latency_ms\n@:00,1500\n@:02,250", Format{RunColumn: column}); got != want {
			t.Errorf("with --run-column %q: %s, %v", column, got, err)
		}
	}
}
