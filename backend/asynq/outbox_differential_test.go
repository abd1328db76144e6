package asynq_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	hibiken "github.com/hibiken/asynq"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/postgres"
)

// TestRandomPrograms runs programs on plain Asynq, through the Outbox, and mixed. They must see the
// same, and a lost answer or a kill must not strand more plain tasks. docs/asynq-differences.md lists what the
// programs leave out.
func TestRandomPrograms(t *testing.T) {
	bubble.Slow(t)
	t.Parallel()
	comparePrograms(t, 0, soak.Size[uint64](2, 4))
}

func comparePrograms(t *testing.T, first, n uint64) {
	for seed := first; seed < first+n; seed++ {
		bubble.Run(t, fmt.Sprint("seed ", seed), func(t *testing.T) {
			compareModes(t, newProgram(seed), deployment{servers: 1}, deployment{servers: 1, wakes: true})
		})
	}
}

// deployment is where a program runs.
type deployment struct {
	redis   redis.UniversalClient // nil for the test's usual Redis
	servers int
	wakes   bool // the servers are from Outbox.NewServer
}

// compareModes runs plain Asynq in the first deployment, and the Outbox in each.
func compareModes(t *testing.T, p *program, deployments ...deployment) {
	want, tolerated := runProgram(t, p, "plain", deployments[0])
	for _, d := range deployments {
		for _, mode := range []string{"outbox", "mixed"} {
			got, stranded := runProgram(t, p, mode, d)
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("with Outbox.NewServer: %t (-plain +%s):\n%s", d.wakes, mode, diff)
			}
			for fault, n := range stranded {
				if n > tolerated[fault]*d.servers {
					t.Errorf("with Outbox.NewServer: %t, %s: %s strands %d plain tasks, and %d in plain Asynq",
						d.wakes, mode, fault, n, tolerated[fault])
				}
			}
		}
	}
}

// world runs a program in one mode.
type world struct {
	*outboxBundle
	redis      redis.UniversalClient
	deployment deployment
	program    *program
	mode       string
	st         store.Store
	queues     []string
	tools      *hibiken.Inspector
	seen       diary
	network    *unreliable // of the running servers
	stop       func(serverFirst bool)

	mu     sync.Mutex
	runs   map[string]int // by name
	client *asynq.Outbox
}

type baseKey struct{}

// runProgram returns what the program has seen, and how many plain tasks each fault has stranded afterwards.
func runProgram(t *testing.T, p *program, mode string, d deployment) (seen []string, stranded map[string]int) {
	b := setupOutbox(t)
	if d.redis == nil {
		d.redis = b.redis
	}
	w := &world{
		outboxBundle: b, program: p, mode: mode, st: b.store, queues: []string{b.queue, uniqueQueue(t)},
		deployment: d, redis: d.redis, tools: hibiken.NewInspectorFromRedisClient(d.redis), runs: map[string]int{},
	}
	if p.postgres && mode != "plain" {
		pool := migratedPool(t)
		defer pool.Close()
		w.st = storeOn(t, pool)
	}
	w.configure()
	w.startServer()
	defer func() {
		if t.Failed() {
			t.Logf("%s saw:\n%s", mode, strings.Join(w.seen.read(), "\n"))
		}
		w.stop(false)
	}()
	for i, round := range p.rounds {
		w.eachQueue(w.tools.PauseQueue)
		for _, task := range round.tasks {
			w.submit(task, nil)
		}
		w.eachQueue(w.tools.UnpauseQueue)
		w.settle(fmt.Sprint("round ", i))
		w.call(i, round.call)
		w.settle(fmt.Sprint("round ", i, ", ", round.call))
	}
	seen = w.seen.read()
	afterLostAnswer := w.strand(0)
	w.startServer()
	return seen, map[string]int{"a lost answer": afterLostAnswer, "a kill": w.strand(untilTheEnd)}
}

// strand interrupts the first fetch from a backlog of plain tasks, and then stops the servers. It returns how many of
// the tasks are active without a server.
func (w *world) strand(outage time.Duration) int {
	count := func(state string) int { return int(w.redis.LLen(w.Context(), "asynq:{"+w.queue+"}:"+state).Val()) }
	before := count("active")
	w.eachQueue(w.tools.PauseQueue)
	enqueuePlain(w.T, w.redis, w.queue, 4)
	w.network.loseNextFetch(outage)
	w.eachQueue(w.tools.UnpauseQueue)
	poll.Until(w.T, "the answer is lost", func() bool { return w.network.hasLost() && (outage > 0 || count("pending") == 0) })
	w.stop(false)
	return count("active") - before
}

func migratedPool(t *testing.T) *pgxpool.Pool {
	t.Helper()
	return services.Pool(t, services.Migrated(t))
}

func storeOn(t *testing.T, pool *pgxpool.Pool) *postgres.Store {
	t.Helper()
	st, err := postgres.New(pool, waybill.NewRegistry("shop"), postgres.Options{Timeout: time.Minute, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return st
}

func (b *outboxBundle) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (w *world) eachQueue(f func(queue string) error) {
	w.Helper()
	for _, queue := range w.queues {
		w.must(f(queue))
	}
}

func (w *world) configure() {
	c := &w.config
	c.Queues[w.queues[1]], c.Concurrency, c.StrictPriority = 3, w.program.concurrency, w.program.strict
	c.ShutdownTimeout, c.DelayedTaskCheckInterval = 200*time.Millisecond, checkInterval
	c.BaseContext = func() context.Context { return context.WithValue(context.Background(), baseKey{}, "base") }
	c.IsFailure = func(err error) bool {
		return !errors.Is(err, errBusy) && !(w.program.strict && hibiken.IsPanicError(err))
	}
	c.ErrorHandler = hibiken.ErrorHandlerFunc(func(ctx context.Context, task *hibiken.Task, err error) {
		time.Sleep(20 * time.Millisecond) // the next attempt is due before Asynq has finished this one
		w.seen.add("%s: error %q, panic %t", w.describe(ctx, task), withoutPlace(err.Error()), hibiken.IsPanicError(err))
	})
	w.must(w.redis.SAdd(w.Context(), "asynq:queues", w.queues).Err())
}

func withoutPlace(text string) string {
	if strings.Contains(text, "panic") {
		return "panic"
	}
	return text
}

func (w *world) startServer() {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	handler := hibiken.Handler(w)
	if w.mode != "plain" {
		outbox, err := asynq.NewOutboxFromRedisClient(w.st, w.redis, w.config, silent)
		w.must(err)
		outbox.AwaitRedis()
		running.Go(func() {
			if err := outbox.Run(ctx); err != nil {
				w.Error(err)
			}
		})
		handler, w.client = outbox.Handler(w), outbox
	}
	newServer := hibiken.NewServerFromRedisClient
	if w.deployment.wakes {
		newServer = w.client.NewServerFromRedisClient
	}
	var servers []*hibiken.Server
	w.stop = func(serverFirst bool) {
		if eachServer(servers, (*hibiken.Server).Stop); !serverFirst {
			cancel()
		}
		eachServer(servers, (*hibiken.Server).Shutdown)
		cancel()
		running.Wait()
	}
	w.network = &unreliable{UniversalClient: w.redis}
	for i := range w.deployment.servers {
		servers = append(servers, newServer(w.network, w.config))
		w.must(servers[i].Start(handler))
	}
}

// eachServer calls a method of all servers at the same time.
func eachServer(servers []*hibiken.Server, method func(*hibiken.Server)) {
	var calls sync.WaitGroup
	for _, server := range servers {
		calls.Go(func() { method(server) })
	}
	calls.Wait()
}

// submit enqueues a task, with the headers of its parent if it has one.
func (w *world) submit(t *programTask, inherited map[string]string) {
	headers := map[string]string{}
	maps.Copy(headers, inherited)
	headers["name"] = t.name
	opts := append(slices.Clone(t.opts), hibiken.Queue(w.queues[t.queue]))
	if t.id != "" { // Asynq cancels an id in all queues
		opts = append(opts, hibiken.TaskID(w.queues[t.queue]+t.id))
	}
	task := hibiken.NewTaskWithHeaders("task", []byte(t.payload), headers)
	if t.inTask {
		task, opts = hibiken.NewTaskWithHeaders("task", []byte(t.payload), headers, opts...), nil
	}
	enqueue := hibiken.NewClientFromRedisClient(w.redis).EnqueueContext
	if w.mode == "outbox" || (w.mode == "mixed" && !t.plain) {
		enqueue = w.client.EnqueueNow
	}
	info, err := enqueue(w.Context(), task, opts...)
	if err != nil {
		w.seen.add("%s refused: %v", t.name, err)
		return
	}
	w.seen.add("%s enqueued: %d retries, timeout %s, deadline %s, retention %s, due in %s",
		t.name, info.MaxRetry, info.Timeout, info.Deadline, info.Retention, roughlyUntil(info.NextProcessAt))
}

func roughlyUntil(t time.Time) time.Duration { return time.Until(t).Round(30 * time.Minute) }

func (w *world) describe(ctx context.Context, task *hibiken.Task) string {
	queue, _ := hibiken.GetQueueName(ctx)
	id, _ := hibiken.GetTaskID(ctx)
	_, id, _ = strings.Cut(id, queue) // a random id becomes empty
	retried, _ := hibiken.GetRetryCount(ctx)
	most, _ := hibiken.GetMaxRetry(ctx)
	headers := maps.Clone(task.Headers())
	maps.DeleteFunc(headers, func(name, _ string) bool { return strings.HasPrefix(name, "waybill-") })
	return fmt.Sprintf("%s retry %d of %d, id %q, queue %d, %s %q, %d headers, %v",
		headers["name"], retried, most, id, slices.Index(w.queues, queue), task.Type(), task.Payload(), len(headers), ctx.Value(baseKey{}))
}

func (w *world) countRuns(name string, more int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.runs[name] += more
	return w.runs[name]
}

func (w *world) ProcessTask(ctx context.Context, task *hibiken.Task) error {
	name, act := task.Headers()["name"], "succeed"
	run := w.countRuns(name, 1)
	if t := w.program.tasks[name]; t != nil && run <= len(t.acts) {
		act = t.acts[run-1]
	} else if late, ok := strings.CutPrefix(string(task.Payload()), "outlive: "); ok && run == 1 {
		act = late
	}
	end, _ := ctx.Deadline()
	w.seen.add("%s: run %d for %s: %s", w.describe(ctx, task), run, roughlyUntil(end), act)
	switch act {
	case "write":
		_, err := task.ResultWriter().Write([]byte(name))
		return err
	case "write and fail":
		_, err := task.ResultWriter().Write([]byte("half"))
		return errors.Join(err, errors.New("interrupted"))
	case "fail":
		return fmt.Errorf("run %d failed", run)
	case "no failure":
		return errBusy
	case "skip":
		return fmt.Errorf("bad payload: %w", hibiken.SkipRetry)
	case "revoke":
		return fmt.Errorf("not needed: %w", hibiken.RevokeTask)
	case "panic":
		panic(hibiken.SkipRetry)
	case "nil map":
		hibiken.NewTask("a", nil).Headers()["a"] = "b"
	case "enqueue":
		w.submit(&programTask{name: fmt.Sprint(name, " child ", run), plain: run%2 == 1}, task.Headers())
	case "cancel":
		return w.cancelRun(ctx, task.ResultWriter().TaskID())
	case "block":
		<-w.Context().Done()
	case "fail late":
		<-ctx.Done()
		return hibiken.SkipRetry
	case "succeed late":
		<-ctx.Done()
	}
	return nil
}

// cancelRun asks again, because a new server may not have subscribed yet.
func (w *world) cancelRun(ctx context.Context, id string) error {
	for ctx.Err() == nil && w.tools.CancelProcessing(id) == nil {
		select {
		case <-ctx.Done():
		case <-time.After(10 * time.Second):
		}
	}
	return ctx.Err()
}

func (w *world) call(round int, call string) {
	switch call {
	case "RunTask":
		for _, task := range w.ended() {
			if task.State == hibiken.TaskStateArchived || !w.program.tasks[task.Headers["name"]].unique {
				w.must(w.tools.RunTask(task.Queue, task.ID))
			}
		}
	case "RunAllArchivedTasks":
		w.eachQueue(func(queue string) error {
			_, err := w.tools.RunAllArchivedTasks(queue)
			return err
		})
	case "DeleteAll":
		for _, task := range w.ended() {
			w.must(w.tools.DeleteTask(task.Queue, task.ID))
		}
	default:
		name := fmt.Sprint(round, " outlives a stop")
		w.submit(&programTask{name: name, payload: "outlive: " + lateActs[round], opts: []hibiken.Option{hibiken.MaxRetry(0)}}, nil)
		poll.Until(w.T, "the task runs", func() bool { return w.countRuns(name, 0) == 1 })
		w.stop(call == "Shutdown first")
		w.startServer()
	}
}

// ended returns the archived and the completed tasks.
func (w *world) ended() (tasks []*hibiken.TaskInfo) {
	w.eachQueue(func(queue string) error {
		archived, err := w.tools.ListArchivedTasks(queue, hibiken.PageSize(100))
		completed, errCompleted := w.tools.ListCompletedTasks(queue, hibiken.PageSize(100))
		tasks = slices.Concat(tasks, archived, completed)
		return errors.Join(err, errCompleted)
	})
	return tasks
}

// settle waits until nothing is due, and writes down what Asynq's tools show. It looks twice,
// because tasks move between the database and Redis.
func (w *world) settle(when string) {
	poll.Until(w.T, w.mode+": the end of "+when, func() bool {
		before := len(w.seen.read())
		first := w.idle()
		return first && w.idle() && len(w.seen.read()) == before
	})
	for _, task := range w.ended() {
		result := withoutPlace(task.LastErr)
		if task.State == hibiken.TaskStateCompleted {
			result = string(task.Result)
		}
		w.seen.add("%s after %s: %s, retry %d of %d, %q", task.Headers["name"], when, task.State, task.Retried, task.MaxRetry, result)
	}
}

func (w *world) idle() bool {
	ctx, soon := w.Context(), time.Now().Add(time.Hour)
	for _, queue := range slices.Backward(w.queues) { // handlers only enqueue to the first one
		counts, err := w.redis.TxPipelined(ctx, func(p redis.Pipeliner) error {
			key := "asynq:{" + queue + "}:"
			p.Exists(ctx, key+"pending", key+"active", key+"retry")
			p.ZCount(ctx, key+"scheduled", "0", strconv.FormatInt(soon.Unix(), 10))
			return nil
		})
		w.must(err)
		if slices.ContainsFunc(counts, func(c redis.Cmder) bool { return c.(*redis.IntCmd).Val() > 0 }) {
			return false
		}
	}
	rows, err := w.st.Deliveries(ctx, store.Filter{Limit: 1000})
	w.must(err)
	return !slices.ContainsFunc(rows, func(d store.Delivery) bool { return !d.Status.Settled() && d.DueAt.Before(soon) })
}
