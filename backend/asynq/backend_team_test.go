package asynq_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
)

// TestTeamWorkload runs a team's own tasks alone, and alongside an Outbox and a lane.
func TestTeamWorkload(t *testing.T) {
	t.Parallel()
	want := []string{
		"archived broken", "completed manager", "completed report", "completed scheduler", "pending paused",
		"ran broken 0", "ran child 0", "ran flaky 0", "ran flaky 1", "ran group of 3 0", "ran manager 0", "ran parent 0",
		"ran report 0", "ran scheduler 0", "ran soon 0", "scheduled tomorrow",
	}
	for _, order := range []string{"without Waybill", "Waybill first", "team first"} {
		bubble.Run(t, order, func(t *testing.T) {
			team := setupTeam(t)
			handler := hibiken.Handler(team)
			if order != "without Waybill" {
				team.outbox = team.outboxOn(team.store, team.config)
				handler = team.outbox.Handler(team)
			}
			if order == "Waybill first" {
				team.startWaybill()
			}
			team.work(handler)
			if order == "team first" {
				team.awaitInRedis("broken", hibiken.TaskStateArchived)
				team.startWaybill()
			}
			if team.outbox != nil {
				for _, d := range team.await(20) {
					if d.Status != waybill.Succeeded {
						t.Errorf("got %+v", d)
					}
				}
			}
			var diff string
			t.Cleanup(func() { t.Logf("the team's tasks (-want +got):\n%s", diff) })
			poll.Until(t, "the team's tasks have ended as they do alone", func() bool {
				diff = cmp.Diff(want, team.result())
				return diff == ""
			})
		})
	}
}

type teamBundle struct {
	*outboxBundle
	tools  *hibiken.Inspector
	paused string // a queue
	runs   diary
}

func setupTeam(t *testing.T) *teamBundle {
	b := &teamBundle{outboxBundle: setupOutbox(t), paused: uniqueQueue(t)}
	b.tools = hibiken.NewInspectorFromRedisClient(b.redis)
	b.config.Queues[b.paused], b.config.GroupGracePeriod = 2, time.Second
	b.config.GroupAggregator = hibiken.GroupAggregatorFunc(func(_ string, tasks []*hibiken.Task) *hibiken.Task {
		return hibiken.NewTask(fmt.Sprint("group of ", len(tasks)), nil)
	})
	return b
}

func (b *teamBundle) ProcessTask(ctx context.Context, task *hibiken.Task) error {
	retried, _ := hibiken.GetRetryCount(ctx)
	if task.Type() != "recorded" {
		b.runs.add("ran %s %d", task.Type(), retried)
	}
	switch {
	case task.Type() == "parent":
		b.enqueuePlain(hibiken.NewTaskWithHeaders("child", nil, task.Headers()))
	case task.Type() == "broken":
		return hibiken.SkipRetry
	case task.Type() == "flaky" && retried == 0:
		return errBusy
	}
	return nil
}

// once returns a periodic task that runs once, because it keeps its id.
func (b *teamBundle) once(kind string) *hibiken.Task {
	return hibiken.NewTask(kind, nil, hibiken.Queue(b.queue), hibiken.TaskID(kind), hibiken.Retention(time.Hour))
}

func (b *teamBundle) GetConfigs() ([]*hibiken.PeriodicTaskConfig, error) {
	return []*hibiken.PeriodicTaskConfig{{Cronspec: "@every 1s", Task: b.once("manager")}}, nil
}

// work enqueues the team's tasks, and starts its server and schedulers.
func (b *teamBundle) work(handler hibiken.Handler) {
	b.must(b.tools.PauseQueue(b.paused))
	for kind, opt := range map[string]hibiken.Option{
		"broken": hibiken.TaskID("broken"), "flaky": hibiken.MaxRetry(1), "parent": hibiken.Unique(time.Hour), "paused": hibiken.Queue(b.paused),
		"report": hibiken.Retention(time.Hour), "soon": hibiken.ProcessIn(time.Second), "tomorrow": hibiken.ProcessIn(24 * time.Hour),
	} {
		b.enqueuePlain(hibiken.NewTask(kind, nil), opt)
	}
	for range 3 {
		b.enqueuePlain(hibiken.NewTask("part", nil), hibiken.Group("g"))
	}
	b.serve(handler)

	silent := &hibiken.SchedulerOpts{LogLevel: hibiken.FatalLevel}
	scheduler := hibiken.NewScheduler(connection{connect(b, b.redisURL)}, silent)
	_, err := scheduler.Register("@every 1s", b.once("scheduler"))
	b.must(err)
	b.must(scheduler.Start())
	b.Cleanup(scheduler.Shutdown)
	manager, err := hibiken.NewPeriodicTaskManager(hibiken.PeriodicTaskManagerOpts{
		PeriodicTaskConfigProvider: b, RedisConnOpt: connection{connect(b, b.redisURL)}, SchedulerOpts: silent,
	})
	b.must(err)
	b.must(manager.Start())
	b.Cleanup(manager.Shutdown)
}

// startWaybill gives the Outbox and a lane ten deliveries each. It returns when the lane works.
func (b *teamBundle) startWaybill() {
	var delivered diary
	reg, lane := b.store.Info().Registry, services.Unique(b)
	reg.AddLane(lane, waybill.LaneOptions{})
	reg.Add(waybill.Receiver{Key: "audit", Event: "order.placed", Options: waybill.Options{Lane: lane}, Run: func(context.Context, *waybill.Delivery) error {
		delivered.add("audit")
		return nil
	}})
	queue := open(b, connect(b, b.redisURL), quiet())
	var running sync.WaitGroup
	b.Cleanup(running.Wait)
	for _, run := range []func(context.Context) error{b.outbox.Run, func(ctx context.Context) error {
		return bridge.Run(ctx, b.store, queue, bridge.Options{Logger: slog.New(slog.DiscardHandler)})
	}} {
		running.Go(func() {
			if err := run(b.Context()); err != nil {
				b.Error(err)
			}
		})
	}
	for range 10 {
		b.enqueue(hibiken.NewTask("recorded", nil))
		_, err := b.store.FireNow(b.Context(), waybill.Event{Name: "order.placed", Payload: []byte("{}")})
		b.must(err)
	}
	poll.Until(b.T, "the lane delivers", func() bool { return len(delivered.read()) > 0 })
}

// result returns the runs, and the tasks that Asynq's tools show.
func (b *teamBundle) result() []string {
	lines := b.runs.read()
	for queue := range b.config.Queues {
		for _, list := range []func(string, ...hibiken.ListOption) ([]*hibiken.TaskInfo, error){
			b.tools.ListPendingTasks, b.tools.ListScheduledTasks, b.tools.ListRetryTasks, b.tools.ListArchivedTasks, b.tools.ListCompletedTasks,
		} {
			tasks, err := list(queue)
			b.must(err)
			for _, task := range tasks {
				lines = append(lines, fmt.Sprint(task.State, " ", task.Type))
			}
		}
	}
	slices.Sort(lines)
	return lines
}
