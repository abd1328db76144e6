package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
)

func (a *app) runCommand() *cobra.Command {
	var p process
	var prune pruneFlags
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Run relays and a worker for all lanes in one process",
		Long: `Run relays and a worker for all lanes in one process, until it gets SIGTERM or SIGINT.

You can run several of these processes at once, even alongside separate relays and workers.
With "--backend local:", you don't need a task queue at all.`,
		Example: `  bridge run
  bridge run --store sqlite:waybill.db --backend local: --receivers receivers.yaml`,
		Args:        cobra.NoArgs,
		Annotations: map[string]string{service: "true", globalsInHelp: serviceFlags},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := p.check(); err != nil {
				return err
			}
			if p.poll <= 0 {
				return usagef("--poll %s: use a time above 0", p.poll)
			}
			a.warnOfUnusedPrune(cmd, false)
			a.recordsKeep = true
			all := func(string, waybill.LaneOptions) bool { return true }
			if err := a.declareSome(all); err != nil {
				return err
			}
			p.relays = a.lanes(all)
			p.here = p.relays
			p.queued = a.lanes(func(_ string, options waybill.LaneOptions) bool {
				return !options.InRelay && !a.queues.isLocal(a.backend)
			})
			return stoppedIsSuccess(cmd.Context(), a.deliver(cmd, &p, func(ctx context.Context) error {
				if p.queue == nil { // all lanes have in_relay: true
					p.queue = local.New()
				}
				return bridge.Run(ctx, p.store, p.queue, bridge.Options{
					Slots: p.slots, Drain: p.drain, Poll: p.poll, Logger: p.log, Quarantine: p.quarantine,
					RelayHooks: p.relayHooks, WorkerHooks: p.workerHooks,
					PruneEvery: prune.every, PruneBatchSize: prune.batchSize,
				})
			}))
		},
	}
	a.addKeepFlag(cmd.Flags())
	prune.add(cmd.Flags())
	p.addFlags(cmd.Flags())
	p.addPollFlag(cmd.Flags())
	p.ui.add(cmd.Flags())
	return cmd
}
