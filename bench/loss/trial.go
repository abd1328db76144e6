package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/bench/internal/scratch"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/store"
)

const (
	noFault, kills, restart, outage = "none", "kills", "restart", "outage"
	failover, failoverDelayed       = "failover", "failover-delayed"
	dataLoss, crash                 = "data-loss", "crash"
)

var faults = []string{noFault, kills, restart, outage, failover, failoverDelayed, dataLoss, crash}

const (
	outageTime, replicaLag, taskDelay = 5 * time.Second, time.Second, 5 * time.Second
	startTimeout, recoveryTimeout     = 3 * time.Minute, 7 * time.Minute
)

// trial runs one system through one fault, with its own database and Redis.
type trial struct {
	options
	counts
	fault string
	shop  shop
	err   error

	cleanup scratch.Cleanup
	server  *server // nil unless the fault is crash
	db      *database
	store   store.Store
	dir     string
	primary *process.Process
	redis   *redis.Client
	shops   []*process.Process // all but the last have been killed
}

// run calls loaded when the load has ended, and then waits for the last task.
func (t *trial) run(ctx context.Context, loaded func()) {
	err := steps(ctx, t.prepare, t.startPrimary, t.startShop, pause(t.Calm), t.inject, pause(t.Calm), t.closeShop)
	loaded()
	if err == nil {
		err = steps(ctx, until("the recovery of tasks", recoveryTimeout, time.Second, t.drained), t.count)
	}
	t.err = errors.Join(err, t.cleanup.End())
}

func (t *trial) prepare(ctx context.Context) (err error) {
	if t.fault == failoverDelayed || t.fault == dataLoss {
		t.shop.Delay = taskDelay
	}
	url, create := os.Getenv("WAYBILL_TEST_POSTGRES"), t.cleanup.Database
	if t.MySQL {
		url, create = os.Getenv("WAYBILL_TEST_MYSQL"), t.cleanup.MySQL
	}
	if t.fault == crash {
		if t.server, err = newServer(ctx, t.MySQL, &t.cleanup); err != nil {
			return err
		}
		if err := t.server.start(ctx); err != nil {
			return err
		}
		url, t.shop.Repeats = t.server.url, true
	}
	t.shop.Database, err = create(ctx, url)
	if err != nil {
		return err
	}
	if t.db, err = t.shop.connect(ctx, &t.cleanup); err != nil {
		return err
	}
	if err := t.db.createTables(ctx); err != nil {
		return err
	}
	if t.store, err = t.db.openStore(ctx); err != nil {
		return err
	}
	if t.dir, err = os.MkdirTemp("", "waybill-loss"); err != nil {
		return err
	}
	t.cleanup.OnEnd(func(context.Context) error { return os.RemoveAll(t.dir) })
	t.shop.Password = scratch.Random()
	t.shop.Redis, err = freeAddress()
	return err
}

func (t *trial) inject(ctx context.Context) (err error) {
	switch t.fault {
	case kills:
		for i := 0; i < t.Kills && err == nil; i++ {
			t.lastShop().Kill()
			err = steps(ctx, t.startShop, pause(500*time.Millisecond+rand.N(time.Second)))
		}
	case restart:
		err = steps(ctx, t.killPrimary, t.startPrimary)
	case outage:
		err = steps(ctx, t.killPrimary, pause(outageTime), t.startPrimary)
	case failover, failoverDelayed:
		err = t.failOver(ctx)
	case dataLoss:
		err = steps(ctx, t.killPrimary, t.startEmpty)
	case crash:
		if err = awaitOutput(ctx, t.lastShop(), largeOrderLine); err == nil {
			err = steps(ctx, pause(time.Second), t.server.kill, t.server.start) // other commits write its rows to the log
		}
	}
	return err
}

// failOver replaces the primary with a replica that has missed the last writes. The replica takes the primary's
// port, as if a virtual address had moved.
func (t *trial) failOver(ctx context.Context) error {
	address, err := freeAddress()
	if err != nil {
		return err
	}
	host, port, _ := net.SplitHostPort(t.shop.Redis)
	_, replica, err := t.startRedis(ctx, "replica", address, "--replicaof", host, port, "--masterauth", t.shop.Password)
	if err != nil {
		return err
	}
	synced := func(ctx context.Context) bool {
		return strings.Contains(replica.Info(ctx).Val(), "master_link_status:up")
	}
	return steps(ctx, until("the replica", startTimeout, quickPoll, synced),
		func(ctx context.Context) error { return replica.Do(ctx, "REPLICAOF", "NO", "ONE").Err() },
		pause(replicaLag), t.killPrimary,
		func(ctx context.Context) error { return replica.ConfigSet(ctx, "port", port).Err() })
}

func (t *trial) startPrimary(ctx context.Context) (err error) {
	t.primary, t.redis, err = t.startRedis(ctx, "primary", t.shop.Redis)
	return err
}

// startEmpty starts a primary without the files of the last one, as after the loss of its disk.
func (t *trial) startEmpty(ctx context.Context) (err error) {
	if t.primary, t.redis, err = t.startRedis(ctx, "empty", t.shop.Redis); err != nil {
		return err
	}
	// The Inspector in drained needs this entry, and Asynq's client only writes it once.
	return t.redis.SAdd(ctx, "asynq:queues", "default").Err()
}

func (t *trial) killPrimary(context.Context) error { t.primary.Kill(); return nil }

// startRedis starts a server, which loads the files that an earlier server of the same name has written.
func (t *trial) startRedis(
	ctx context.Context, name, address string, more ...string,
) (*process.Process, *redis.Client, error) {
	host, port, _ := net.SplitHostPort(address)
	server, err := t.start(exec.Command("redis-server", append([]string{
		"--bind", host, "--port", port, "--requirepass", t.shop.Password, "--dir", t.dir, "--appendonly", "yes",
		"--appenddirname", name, "--dbfilename", name + ".rdb", "--repl-diskless-sync-delay", "0",
	}, more...)...))
	if err != nil {
		return nil, nil, fmt.Errorf("%w: install Redis 7 or later", err)
	}
	client := redis.NewClient(&redis.Options{Addr: address, Password: t.shop.Password})
	t.cleanup.OnEnd(func(context.Context) error { return client.Close() })
	return server, client, awaitOutput(ctx, server, "Ready to accept connections")
}

func (t *trial) startShop(ctx context.Context) error {
	config, _ := json.Marshal(t.shop) // strings and numbers cannot fail
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), shopVariable+"="+string(config))
	started, err := t.start(cmd)
	if err != nil {
		return err
	}
	t.shops = append(t.shops, started)
	return awaitOutput(ctx, started, confirmedLine)
}

// closeShop ends the requests. The shop keeps running tasks.
func (t *trial) closeShop(ctx context.Context) error {
	t.lastShop().Signal(syscall.SIGTERM)
	return awaitOutput(ctx, t.lastShop(), closedLine)
}

func (t *trial) lastShop() *process.Process { return t.shops[len(t.shops)-1] }

func (t *trial) start(cmd *exec.Cmd) (*process.Process, error) {
	p, err := process.Start(cmd)
	if err == nil {
		t.cleanup.OnEnd(func(context.Context) error { p.Kill(); return nil })
	}
	return p, err
}

func freeAddress() (string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	return listener.Addr().String(), listener.Close()
}
