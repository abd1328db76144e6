package load

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/bench/internal/system"
)

// A replica is this program in a child process. It reads its settings from replicaVariable, prints a line for each thing
// that its parent counts, and stops when its standard input ends, so it can't outlive its parent.
const replicaVariable = "WAYBILL_BENCH_REPLICA"

// The lines of a replica.
const (
	saysOpen  = "open"
	saysClaim = "claim"
	saysJob   = "job"  // a member adds the number of the job
	saysSent  = "sent" // followed by a number of messages
)

const replicaPool = 10

// FleetSystems are the systems that a replica can run.
var FleetSystems = []system.System{
	system.AsynqLane, system.Local, system.AsynqOutbox,
	{Name: system.RabbitOutbox.Name + "-rabbitmq", Open: system.RabbitOutbox.Open}, system.River,
}

type replica struct {
	System, Name               string
	Postgres, DSN, Redis, AMQP string
	Slots                      int

	Member *member // replaces all of the above
}

// BeReplica only returns if this process isn't a replica. Call it at the start of main.
func BeReplica() {
	settings := os.Getenv(replicaVariable)
	if settings == "" {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // an error also means that the parent is gone
		stop()
	}()
	var r replica
	err := json.Unmarshal([]byte(settings), &r)
	if err == nil {
		err = r.serve(ctx)
	}
	if err != nil && ctx.Err() == nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// serve doesn't call Env.End, because the queues belong to the parent.
func (r replica) serve(ctx context.Context) (err error) {
	if r.Member != nil {
		return r.Member.serve(ctx, func(line string) { fmt.Println(line) })
	}
	env := &system.Env{
		Name: r.Name, DSN: r.DSN, Redis: r.Redis, AMQP: r.AMQP, Slots: r.Slots, Migrated: true,
		Job: func() { fmt.Println(saysJob) }, Claimed: func() { fmt.Println(saysClaim) },
	}
	if r.DSN == "" {
		if env.Pool, err = openReplicaPool(ctx, r.Postgres); err != nil {
			return err
		}
	}
	named := slices.IndexFunc(FleetSystems, func(s system.System) bool { return s.Name == r.System })
	app, err := FleetSystems[named].Open(ctx, env)
	if err != nil {
		return err
	}
	fmt.Println(saysOpen)
	return app.Serve(ctx)
}

func openReplicaPool(ctx context.Context, url string) (*pgxpool.Pool, error) {
	config, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, errors.New("the URL of PostgreSQL is not valid")
	}
	config.MaxConns = replicaPool
	return pgxpool.NewWithConfig(ctx, config)
}

// run runs the replica in a child process until ctx ends, and passes each of its lines to hear.
func (r replica) run(ctx context.Context, hear func(line string)) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	settings, _ := json.Marshal(r) // it only has strings and numbers
	var stderr strings.Builder
	child := exec.Command(program)
	child.Env, child.Stderr = append(os.Environ(), replicaVariable+"="+string(settings)), &stderr
	stdin, inErr := child.StdinPipe()
	stdout, outErr := child.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return err
	}
	if err := child.Start(); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { stdin.Close() })()
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		hear(lines.Text())
	}
	if err := child.Wait(); err != nil {
		return fmt.Errorf("a replica failed: %w: %s", err, &stderr)
	}
	return nil
}
