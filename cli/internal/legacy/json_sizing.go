package legacy

import (
	"cmp"
	"fmt"
	"maps"
	"time"

	"github.com/spf13/pflag"

	"github.com/waybill-go/waybill/internal/planner"
	"github.com/waybill-go/waybill/sizing"
)

// Batch answers the old question of size: how many runs fit into a lease, one after the other? It returns
// the answer for JSON and as text.
func Batch(flags *pflag.FlagSet, lease, run time.Duration) (value any, text string) {
	const note = "--batch-size need not depend on this, because each run gets its own lease when it starts"
	answer := batchKeys(lease, run)
	answer["judged_lease_seconds"] = lease.Seconds()
	answer["warnings"] = []string{note}
	answer["inputs"] = inputKeys(flags, "default", keys{"lease_seconds": lease.Seconds(), "per_row_seconds": run.Seconds()})
	text = fmt.Sprintf("%d rows of a batch start within a lease of %s plus a tenth, with runs of %s.\n",
		answer["batch_inside_lease"], lease, run)
	text += fmt.Sprintf("%d of them start within that tenth. Batches of %d leave room for slower rows.\n",
		answer["batch_without_extension"], answer["batch_recommended"])
	return answer, text + note + ".\n"
}

func batchKeys(lease, perRow time.Duration) keys {
	inside, early := (uint64(lease)+uint64(lease/10))/uint64(perRow), uint64(lease/10/perRow)+1
	return keys{
		"batch_inside_lease": inside, "batch_without_extension": early,
		"batch_recommended": max(3, min(inside, early)) - 2,
	}
}

func predictionJSON(p sizing.Prediction) extended {
	return extended{p, keys{"stale_copies": p.StaleMessages, "collapse_backlog": p.CollapseFrom}}
}

// inputFlags has the flags of the inputs that are not named like their flag.
var inputFlags = map[string]string{
	"ahead_rows": "backlog", "rows": "backlog", "drain_per_second": "rate", "workers": "slots",
	"service_seconds": "run", "per_row_seconds": "run",
	"arrivals_per_second": "arrivals", "lease_seconds": "lease",
	"stale_cost_seconds": "stale-cost", "stale_share": "stale-cost",
	"target_seconds": "max-wait", "fault_at_seconds": "fault-at",
	"fault_for_seconds": "fault-for", "fault_share": "fault-share",
}

// inputKeys adds the source to each value. It is "typed" if the flag is given.
func inputKeys(flags *pflag.FlagSet, source string, values keys) keys {
	inputs := keys{}
	for name, value := range values {
		inputs[name] = keys{"value": value, "source": source}
		if flags.Changed(cmp.Or(inputFlags[name], name)) {
			inputs[name] = keys{"value": value, "source": "typed"}
		}
	}
	return inputs
}

func withStaleCost(cost time.Duration, values keys) keys {
	if cost == sizing.FullSlot {
		values["stale_share"] = 1
	} else {
		values["stale_cost_seconds"] = cost.Seconds()
	}
	return values
}

// SizeJSON adds the old keys to the output of size.
func SizeJSON(flags *pflag.FlagSet, r *planner.Report) any {
	load := r.Load
	source := "default"
	warnings := []string{}
	more := batchKeys(time.Duration(r.Judged*float64(time.Second)), time.Millisecond)
	if live := r.Live; live != nil {
		source = "live"
		more["live"] = extended{live, keys{
			"as_of": time.Now().UTC(), "queued_rows": live.Queued, "due_rows": live.Due,
			"takes": live.Runs, "settled_rows": live.Runs,
			"expected_wait_seconds": float64(live.Queued+live.Due) / load.Drain,
		}}
	}
	if r.Verdict == planner.TooShort {
		warnings = append(warnings, r.Sentence())
	}
	if r.Table != nil {
		more["table"] = tableJSON(r)
	}
	workers := max(1, r.AllSlots())
	inputs := inputKeys(flags, source, keys{"ahead_rows": load.Backlog, "workers": workers, "lease_seconds": r.Judged})
	if r.Live != nil && r.Live.Load.Samples == 0 { // there were too few runs
		source = "default"
	}
	maps.Copy(inputs, inputKeys(flags, source, keys{
		"drain_per_second": load.Drain, "cv": load.CV, "samples": load.Samples,
		"service_seconds": cmp.Or(load.Run.Seconds(), float64(workers)/load.Drain), "arrivals_per_second": load.Arrivals,
	}))
	maps.Copy(inputs, inputKeys(flags, "default", withStaleCost(load.StaleCost, keys{"confidence": load.Confidence})))
	maps.Copy(more, predictionJSON(r.Prediction).more)
	maps.Copy(more, keys{
		"confidence": load.Confidence, "stale_copies_at_low_drain": r.AtLowDrain.StaleMessages,
		"inputs": inputs, "warnings": warnings,
		"cost": keys{
			"writes_per_row": r.WritesPerRow, "lost_broker_wait_seconds": r.Judged, "uncancellable_rows": 0,
		},
	})
	return extended{r, more}
}

// tableJSON adds the effects of each lease for three costs of a stale message.
func tableJSON(r *planner.Report) (rows []extended) {
	for _, row := range r.Table {
		var stale []extended
		for _, share := range []float64{0.01, 0.1, 1} {
			burst := sizing.Burst{
				Rows: r.Load.Backlog, Drain: r.Load.Drain,
				Lease: time.Duration(row.Lease * float64(time.Second)), StaleShare: share,
			}
			prediction, _ := sizing.Predict(burst) // it has accepted these values for the row
			at := predictionJSON(prediction)
			at.more["stale_share"] = share
			stale = append(stale, at)
		}
		rows = append(rows, extended{row, keys{"stale": stale, "lost_broker_wait_seconds": row.Lease}})
	}
	return rows
}

// SimulationJSON adds the old keys to the output of simulate.
func SimulationJSON(flags *pflag.FlagSet, scenario string, s sizing.Simulation, result sizing.Result) any {
	inputs := withStaleCost(s.StaleCost, keys{
		"rows": s.Rows, "workers": s.Workers, "drain_per_second": float64(s.Workers) / s.Run.Seconds(),
		"service_seconds": s.Run.Seconds(), "cv": s.CV,
		"arrivals_per_second": s.Arrivals, "lease_seconds": s.Lease.Seconds(), "relays": s.Relays,
		"poll_seconds": s.Poll.Seconds(), "batch_rows": s.Batch, "send_seconds": s.Send.Seconds(),
	})
	if s.MaxWait > 0 {
		inputs["target_seconds"] = s.MaxWait.Seconds()
	}
	if s.DueAt != nil {
		inputs["rows"], inputs["replayed_rows"] = len(s.DueAt), len(s.DueAt)
	}
	for _, fault := range s.Faults {
		maps.Copy(inputs, keys{
			"fault_at_seconds": fault.At.Seconds(), "fault_for_seconds": fault.For.Seconds(),
			"fault_share": fault.Share, "slowdown": max(1, fault.Slowdown),
		})
	}
	more := keys{
		"scenario": scenario, "window": "auto", "stale_copies": result.StaleMessages,
		"converges": result.End == sizing.EndSettled,
		"inputs":    inputKeys(flags, "default", inputs), "warnings": []string{},
	}
	if s.NoWindow {
		more["window"] = "off"
	}
	if result.End != sizing.EndSettled {
		more["stopped"] = result.End
		more["warnings"] = []string{"not all rows were settled"}
	}
	if result.Predicted != nil {
		more["predicted"] = predictionJSON(*result.Predicted)
	}
	return extended{result, more}
}
