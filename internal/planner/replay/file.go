package replay

import "time"

// takeTime is how long a slot is idle while its worker takes a delivery. bench/replay shows under 3 ms in a steady
// backlog, but about 4 ms at the peak of a burst, which is what decides the advice.
const takeTime = 4 * time.Millisecond

// FromTimes returns the trace of another system's jobs. It needs at least one, and a run time for each.
func FromTimes(start time.Time, due, runs []time.Duration) *Trace {
	t := &Trace{Start: start, Jobs: make([]Job, len(due)), Receivers: make([]Receiver, 1)}
	for i := range due {
		t.Jobs[i] = Job{Due: due[i].Seconds(), Run: runs[i].Seconds() + takeTime.Seconds()}
		t.Length = max(t.Length, t.Jobs[i].Due)
	}
	t.Periods = []Period{{0, t.Length}}
	return t
}

// SetSample says that the jobs of FromTimes are only those of a file's busiest period. minutes has the number of jobs in
// each minute of the whole file.
func (t *Trace) SetSample(period Period, minutes []float64) {
	meanRun := 0.0
	for i := range t.Jobs {
		meanRun += t.Jobs[i].Run / float64(len(t.Jobs))
	}
	t.Periods, t.Minutes, t.Length = []Period{period}, minutes, 60*float64(len(minutes))
	for _, runs := range minutes {
		t.Work = append(t.Work, runs*meanRun)
	}
}
