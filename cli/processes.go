package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) processesCommand() *cobra.Command {
	return a.look(&cobra.Command{
		Use:   "processes",
		Short: "List the relays and workers, and how they differ",
		Long: `List the relays and workers, and how they differ.

A program has one row for each of its relays and workers. RECEIVERS is the number of
receivers that it declares. A row is marked DIFFERS if its receivers or their options are
different from those of similar processes, which is normal during a deployment.`,
		Example: "  bridge processes",
	}, func(cmd *cobra.Command, st store.Store) error {
		report, err := ops.Status(cmd.Context(), st, nil)
		if err != nil {
			return err
		}
		all := slices.Concat(report.Processes, report.Lost)
		return printAs(cmd, all, func(out io.Writer) { printProcesses(out, report) })
	})
}

func printProcesses(out io.Writer, report *ops.Report) {
	all := slices.Concat(report.Processes, report.Lost)
	if len(all) == 0 {
		fmt.Fprintln(out, "no relay or worker is running")
		return
	}
	table := newTable(3, "PROCESS", "KIND", "LANES", "SLOTS", "BUSY", "UP", "VERSION", "RECEIVERS", "")
	table.lastLeft = true
	for _, process := range all {
		slots, busy := "-", "-"
		if process.Kind == "worker" {
			slots, busy = fmt.Sprint(process.Slots), fmt.Sprint(process.Running)
		}
		up := phrase.Span(report.At.Sub(process.StartedAt))
		if process.Lost {
			up, busy = "-", "-"
		}
		table.add(phrase.ProcessName(process.ID), process.Kind, strings.Join(process.Lanes, " "), slots, busy, up,
			cmp.Or(process.Version, "-"), len(process.Receivers), processNote(report, process))
	}
	table.print(out)
}

// missedHeartbeat is how long after a heartbeat the next one is late. They come every 10 s.
const missedHeartbeat = 15 * time.Second

// processNote says what is wrong with a process.
func processNote(report *ops.Report, process ops.Process) string {
	var notes []string
	if process.Lost {
		notes = append(notes, fmt.Sprintf("ENDED: no heartbeat since %s, so it was killed or can't write to the database",
			phrase.Clock(process.SeenAt, report.At)))
	}
	if silent := report.At.Sub(process.SeenAt); !process.Lost && silent > missedHeartbeat {
		notes = append(notes, "no heartbeat for "+phrase.Span(silent))
	}
	if process.Kind == "worker" && !process.Lost && !process.QuickRecovery {
		notes = append(notes, "if it is killed, its runs only restart once their leases expire")
	}
	if process.Differs != "" {
		notes = append(notes, "DIFFERS: "+process.Differs)
	}
	if queue := process.Queue; queue != nil && !process.Lost {
		if queue.StockFor != "" {
			notes = append(notes, "follows the records of "+queue.StockFor)
		}
		if queue.Down != "" {
			notes = append(notes, "QUEUE DOWN: "+phrase.Brief(queue.Down))
		}
		if queue.Fallback != "" {
			notes = append(notes, "using the fallback queue: "+phrase.Brief(queue.Fallback))
		}
		if queue.Polling != "" {
			notes = append(notes, "polling, because it can't get notifications: "+phrase.Brief(queue.Polling))
		}
	}
	return strings.Join(notes, "; ")
}
