package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill/cli/internal/legacy"
	"github.com/waybill-go/waybill/internal/advice"
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

func (a *app) processesCommand() *cobra.Command {
	return a.look(&cobra.Command{
		Use:   "processes",
		Short: "List the relays and workers, and what differs between them",
		Long: `List the relays and workers, and what differs between them.

RECEIVERS identifies the declared receivers and their options. It is the same for all
processes that have the same release and the same receivers file.`,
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
		fmt.Fprintln(out, "no relay and no worker runs")
		return
	}
	table := newTable(3, "PROCESS", "KIND", "LANES", "SLOTS", "BUSY", "UP", "VERSION", "RECEIVERS", "")
	table.lastLeft = true
	for _, process := range all {
		slots, busy := "-", "-"
		if process.Kind == "worker" {
			slots, busy = fmt.Sprint(process.Slots), fmt.Sprint(process.Running)
		}
		up := ops.Span(report.At.Sub(process.StartedAt))
		if process.Lost {
			up, busy = "-", "-"
		}
		table.add(ops.ProcessName(process.ID), process.Kind, strings.Join(process.Lanes, " "), slots, busy, up,
			cmp.Or(process.Version, "-"), process.Digest, processNote(report, process))
	}
	table.print(out)
}

// missedHeartbeat is how long after a heartbeat the next one is late. They come every 10 s.
const missedHeartbeat = 15 * time.Second

// processNote says what is wrong with a process.
func processNote(report *ops.Report, process ops.Process) string {
	var notes []string
	if process.Lost {
		notes = append(notes, fmt.Sprintf("ENDED: no heartbeat since %s, it was killed or lost the database",
			ops.Clock(process.SeenAt, report.At)))
	}
	if silent := report.At.Sub(process.SeenAt); !process.Lost && silent > missedHeartbeat {
		notes = append(notes, "no heartbeat for "+ops.Span(silent))
	}
	if process.Differs != "" {
		notes = append(notes, "DIFFERS: "+process.Differs)
	}
	if queue := process.Queue; queue != nil && !process.Lost {
		if queue.Down != "" {
			notes = append(notes, "QUEUE DOWN: "+ops.Brief(queue.Down))
		}
		if queue.Fallback != "" {
			notes = append(notes, "uses the fallback queue: "+ops.Brief(queue.Fallback))
		}
		if queue.Polling != "" {
			notes = append(notes, "only polls: "+ops.Brief(queue.Polling))
		}
	}
	return strings.Join(notes, "; ")
}

func (a *app) lanesCommand() *cobra.Command {
	return a.look(&cobra.Command{
		Use:     "lanes",
		Short:   "List the lanes with their receivers and pauses",
		Example: "  bridge lanes\n  bridge lanes --json | jq -r '.[] | select(.pause) | .lane'",
	}, func(cmd *cobra.Command, st store.Store) error {
		report, err := ops.Status(cmd.Context(), st, nil)
		if err != nil {
			return err
		}
		return printAs(cmd, legacy.LanesJSON(report.Lanes), func(out io.Writer) { printLanes(out, report) })
	})
}

func printLanes(out io.Writer, report *ops.Report) {
	lanes := newTable(1, "LANE", "OWED", "RELAYS", "WORKERS", "QUEUE LEASE", "RECEIVERS")
	for _, lane := range report.Lanes {
		lanes.add(lane.Name, lane.Owed, lane.Relays, lane.Workers, advice.Span(lane.QueueLease),
			strings.Join(lane.Receivers, ", "))
	}
	lanes.lastLeft = true
	lanes.print(out)
	printPauses(out, report)
}

// printPauses prints the pauses in force, except those that a problem explains.
func printPauses(out io.Writer, report *ops.Report) {
	var pauses []*store.Pause
	for _, lane := range report.Lanes {
		pauses = append(pauses, lane.Pause)
	}
	for _, receiver := range report.Receivers {
		pauses = append(pauses, receiver.Pause)
	}
	separator := "\n"
	for _, pause := range pauses {
		if pause == nil || slices.ContainsFunc(report.Problems, func(p ops.Problem) bool { return explains(p, *pause) }) {
			continue
		}
		fmt.Fprint(out, separator, pauseText(*pause, report.At), "\n")
		separator = ""
	}
}

func explains(p ops.Problem, pause store.Pause) bool {
	return p.Lane == pause.Lane && p.Receiver == pause.Receiver && (pause.Cause != "" || isKind(p, problem.Paused))
}

func (a *app) receiversCommand() *cobra.Command {
	var lastSuccess bool
	var quietFor time.Duration
	cmd := withJSON(&cobra.Command{
		Use:   "receivers",
		Short: "List the declared receivers and how long they are retried",
		Long: `List the declared receivers and how long they are retried.

ATTEMPTS is how many runs may fail, and the time between the first and the last of them.
Up to a fifth of that time is added at random.

A second table has the declared order and limits. "bridge limit" shows those in force.

Without a file of receivers, the command lists those of the running relays and workers, with
their lanes.

--last-success and --quiet-for read from the store when each receiver last succeeded.`,
		Example: "  bridge receivers --receivers receivers.yaml\n  bridge receivers --quiet-for 26h",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("quiet-for") && quietFor <= 0 {
				return usagef("--quiet-for %s: use a time above 0", quietFor)
			}
			if lastSuccess || quietFor > 0 {
				return a.withStore(cmd, func(st store.Store) error { return printSuccesses(cmd, st, quietFor) })
			}
			if err := a.declare(nil); err != nil {
				return err
			}
			if declarations := ops.Declarations(a.registry); len(declarations) > 0 {
				return printAs(cmd, declarations, func(out io.Writer) { printDeclarations(out, declarations) })
			}
			return a.withStore(cmd, func(st store.Store) error {
				reported, err := ops.Reported(cmd.Context(), st)
				if err == nil && len(reported) == 0 {
					err = errors.New("no running relay or worker declares a receiver: " +
						"start one, or set --receivers to a file")
				}
				if err != nil {
					return err
				}
				return printAs(cmd, reported, func(out io.Writer) { printReported(out, reported) })
			})
		},
	})
	cmd.Flags().BoolVar(&lastSuccess, "last-success", false, "list when each receiver last succeeded")
	cmd.Flags().DurationVar(&quietFor, "quiet-for", 0, "list only the receivers without a success in this `time`")
	return cmd
}

func printDeclarations(out io.Writer, declarations []ops.Declaration) {
	table := newTable(3, "RECEIVER", "EVENT", "LANE", "LEASE", "TIMEOUT", "ATTEMPTS")
	table.lastLeft = true
	for _, d := range declarations {
		attempts := plural(d.MaxAttempts, "attempt", "attempts")
		if d.AttemptsSpan > 0 {
			attempts += " in " + daysAndHours(d.AttemptsSpan)
		}
		events := d.Event
		if d.Events != nil {
			events = strings.Join(*d.Events, ", ")
		}
		table.add(d.Receiver, events, d.Lane, advice.Span(d.Lease), advice.Span(d.Timeout), attempts)
	}
	table.print(out)
	printFlows(out, declarations)
}

func printReported(out io.Writer, reported []ops.Declaration) {
	table := newTable(2, "RECEIVER", "LANE")
	for _, d := range reported {
		table.add(d.Receiver, cmp.Or(d.Lane, "-"))
	}
	table.print(out)
	printFlows(out, reported)
}

// daysAndHours formats seconds like 1d15h. Below a day it keeps minutes and seconds.
func daysAndHours(seconds float64) string {
	const day = 24 * 60 * 60
	if seconds < day {
		return advice.Span(float64(int(seconds)))
	}
	hours := int(seconds) % day / int(time.Hour/time.Second)
	return fmt.Sprintf("%dd%dh", int(seconds)/day, hours)
}
