package cli

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill"
)

func (a *app) workerCommand() *cobra.Command {
	var p process
	var lanes []string
	var id string
	cmd := &cobra.Command{
		Use:   "worker",
		Short: "Read messages from the queue and run their receivers",
		Long: `Read messages from the queue and run their receivers, until the process gets SIGTERM or SIGINT.
You can run as many workers as you need.

When it gets the signal, the worker stops fetching messages and gives running receivers the time
in --drain to finish. It then cancels any that are left, and other workers run those deliveries
again.`,
		Example: `  bridge worker
  bridge worker --slots 50 --drain 60s
  bridge worker --lane mail --admin 127.0.0.1:9090`,
		Args:        cobra.NoArgs,
		Annotations: map[string]string{service: "true"},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := p.check(); err != nil {
				return err
			}
			if a.queues.isLocal(a.backend) {
				return usagef("%s is local:, a queue inside one process: use 'bridge run', which needs no worker",
					source(cmd, "backend"))
			}
			a.recordsKeep = true
			serves := func(lane string, options waybill.LaneOptions) bool {
				return slices.Contains(lanes, lane) || (len(lanes) == 0 && !options.InRelay)
			}
			if err := errors.Join(a.declareSome(serves), a.checkLanes(lanes)); err != nil {
				return err
			}
			a.warnOfExternalLanes(lanes)
			p.here = a.lanes(serves)
			p.queued = p.here
			return stoppedIsSuccess(cmd.Context(), a.deliver(cmd, &p, func(ctx context.Context) error {
				w, err := p.worker(p.queue, id)
				if err != nil {
					return err
				}
				return w.Run(ctx)
			}))
		},
	}
	flags := cmd.Flags()
	flags.StringSliceVar(&lanes, "lane", nil, "`lane` to serve; can be repeated (default all lanes with a queue)")
	flags.StringVar(&id, "worker-id", "", "name to use in the worker's id, instead of host:pid")
	fromEnv(flags, "lane", "worker-id")
	p.addFlags(flags)
	a.addKeepFlag(flags)
	return cmd
}
