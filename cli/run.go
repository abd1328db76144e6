package cli

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
)

func (a *app) runCommand() *cobra.Command {
	var p process
	var prune pruneFlags
	var lanes []string
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Run relays and a worker in one process",
		Long: `Run relays and a worker in one process, until it gets SIGTERM or SIGINT. It serves all lanes,
unless you use --lane. To give a lane its own process, name the remaining lanes in the others.

You can run several of these processes at once, even alongside separate relays and workers.
With "--backend local:", you don't need a task queue at all.`,
		Example: `  bridge run
  bridge run --lane mail --slots 50
  bridge run --store sqlite:waybill.db --backend local: --receivers receivers.yaml`,
		Args:        cobra.NoArgs,
		Annotations: map[string]string{service: "true"},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := p.check(); err != nil {
				return err
			}
			if p.poll <= 0 {
				return usagef("--poll %s: use a time above 0", p.poll)
			}
			a.recordsKeep = true
			serves := func(lane string, _ waybill.LaneOptions) bool { return len(lanes) == 0 || slices.Contains(lanes, lane) }
			if err := errors.Join(a.declareSome(serves), a.checkLanes(lanes)); err != nil {
				return err
			}
			p.relays = a.lanes(serves)
			p.here = p.relays
			p.queued = a.lanes(func(lane string, options waybill.LaneOptions) bool {
				return serves(lane, options) && !options.InRelay && !a.queues.isLocal(a.backend)
			})
			return stoppedIsSuccess(cmd.Context(), a.deliver(cmd, &p, func(ctx context.Context) error {
				if p.queue == nil { // all lanes have in_relay: true
					p.queue = local.New()
				}
				return bridge.Run(ctx, p.store, p.queue, bridge.Options{
					Lanes: lanes, Inboxes: p.inboxes, Outboxes: p.outboxes,
					Slots: p.slots, Drain: p.drain, Poll: p.poll, Logger: p.log, Quarantine: p.quarantine,
					RelayHooks: p.relayHooks, WorkerHooks: p.workerHooks,
					PruneEvery: prune.every, PruneBatchSize: prune.batchSize,
				})
			}))
		},
	}
	cmd.Flags().StringSliceVar(&lanes, "lane", nil, "`lane` to serve; can be repeated (default all lanes)")
	fromEnv(cmd.Flags(), "lane")
	a.addKeepFlag(cmd.Flags())
	prune.add(cmd.Flags())
	p.addFlags(cmd.Flags())
	p.addPollFlag(cmd.Flags())
	p.ui.add(cmd.Flags())
	return cmd
}
