package asynq_test

import (
	"fmt"
	"math/rand/v2"
	"time"

	hibiken "github.com/hibiken/asynq"
)

// program is a random user of Asynq. Its results do not depend on timing.
type program struct {
	concurrency int
	strict      bool
	postgres    bool
	rounds      []programRound
	tasks       map[string]*programTask // by name
}

// programRound enqueues tasks into paused queues, lets them run, and then makes a call.
type programRound struct {
	tasks []*programTask
	call  string
}

type programTask struct {
	name, id string
	payload  string
	queue    int
	opts     []hibiken.Option
	unique   bool
	inTask   bool     // the options are those of NewTask
	plain    bool     // in the mixed world
	acts     []string // of the handler, by run; then it succeeds
}

var (
	handlerActs = []string{"succeed", "write", "write and fail", "fail", "no failure", "skip", "revoke", "panic", "nil map", "enqueue", "cancel"}
	// lateActs outlast a Timeout.
	lateActs     = []string{"block", "fail late", "succeed late"}
	programCalls = []string{"RunTask", "RunTask", "RunAllArchivedTasks", "DeleteAll", "Shutdown first", "end Run first"}
)

func oneOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func newProgram(seed uint64) *program {
	r := rand.New(rand.NewPCG(seed, 0))
	p := &program{concurrency: oneOf(r, 1, 2, 8), strict: r.IntN(2) == 0, postgres: seed%2 == 0, tasks: map[string]*programTask{}}
	for i := range 3 {
		round, rollout := programRound{call: oneOf(r, programCalls...)}, r.IntN(10)
		for j := range 10 {
			// Plain tasks come first, because asynq.Client cannot see the keys in the database.
			task := &programTask{name: fmt.Sprintf("%d.%d", i, j), plain: j < rollout, inTask: r.IntN(2) == 0}
			task.chooseRuns(r)
			task.chooseKeys(r)
			if p.concurrency > 1 {
				task.cancelOnlyFirstRun()
			}
			round.tasks, p.tasks[task.name] = append(round.tasks, task), task
		}
		p.rounds = append(p.rounds, round)
	}
	return p
}

func (t *programTask) maybe(r *rand.Rand, opts ...hibiken.Option) {
	if r.IntN(2) == 0 {
		t.opts = append(t.opts, oneOf(r, opts...))
	}
}

func (t *programTask) chooseRuns(r *rand.Rand) {
	switch r.IntN(15) {
	case 0:
		t.opts, t.acts = append(t.opts, hibiken.Timeout(time.Second), hibiken.MaxRetry(r.IntN(2))), []string{oneOf(r, lateActs...)}
	case 1:
		t.opts = append(t.opts, oneOf(r, hibiken.Deadline(time.Now().Add(-time.Hour)), hibiken.Timeout(-time.Minute)), hibiken.MaxRetry(r.IntN(3)))
	default:
		t.maybe(r, hibiken.MaxRetry(-1), hibiken.MaxRetry(0), hibiken.MaxRetry(1), hibiken.MaxRetry(2), hibiken.MaxRetry(1<<30))
		t.maybe(r, hibiken.Timeout(0), hibiken.Timeout(time.Millisecond), hibiken.Timeout(time.Hour), hibiken.Timeout(48*time.Hour))
		t.maybe(r, hibiken.Deadline(time.Now().Add(2*time.Hour)), hibiken.Deadline(time.Now().Add(1000*time.Hour)))
		for range r.IntN(5) {
			t.acts = append(t.acts, oneOf(r, handlerActs...))
		}
	}
}

// cancelOnlyFirstRun avoids a race in Asynq's server. It removes the cancel function of an attempt by the
// task's id, after Redis has the outcome. With a second slot, that can be the function of the next attempt.
func (t *programTask) cancelOnlyFirstRun() {
	for run := 1; run < len(t.acts); run++ {
		if t.acts[run] == "cancel" {
			t.acts[run] = "fail"
		}
	}
}

func (t *programTask) chooseKeys(r *rand.Rand) {
	t.queue, t.payload = oneOf(r, 0, 0, 0, 1), oneOf(r, "", `{"a": 1}`, "\x00\xff")
	switch r.IntN(7) {
	case 0: // The keys end together, because Asynq keeps the lock of a task that it refuses for its id.
		t.id, t.payload, t.opts = "both", "both", append(t.opts, hibiken.Unique(time.Hour))
		return
	case 1, 2:
		t.id = oneOf(r, "x", "y", "z:unique: ü")
	case 3, 4:
		t.unique, t.opts = true, append(t.opts, hibiken.Unique(time.Hour))
	}
	t.maybe(r, hibiken.Retention(time.Hour))
	t.maybe(r, hibiken.ProcessIn(50*time.Millisecond), hibiken.ProcessIn(-time.Hour), hibiken.ProcessAt(time.Unix(1, 0)))
	if t.plain && r.IntN(8) == 0 {
		t.opts = append(t.opts, hibiken.ProcessIn(24*time.Hour))
	}
}
