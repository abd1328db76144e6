package figures

// WithThreshold calls f while backlogs of more than rows deliveries are estimated, from few probes.
func WithThreshold(rows int64, f func()) {
	counted, oldest, probed := countedUpTo, oldestRows, probedIDs
	defer func() { countedUpTo, oldestRows, probedIDs = counted, oldest, probed }()
	countedUpTo, oldestRows, probedIDs = rows, 5, 250
	f()
}

// WithScannedRuns calls f while Runs reads at most so many rows.
func WithScannedRuns(rows int64, f func()) {
	defer func(usual int64) { scannedRuns = usual }(scannedRuns)
	scannedRuns = rows
	f()
}
