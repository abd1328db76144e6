//go:build system || soak

package manual_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	"github.com/waybill-go/waybill/backend/backendtest"
	"github.com/waybill-go/waybill/examples/redislist"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestQueue(t *testing.T) {
	backendtest.Run(t, func(t *testing.T, _ backendtest.Setup) backendtest.Harness {
		client := redis.NewClient(&redis.Options{Addr: miniredis.RunT(t).Addr()})
		t.Cleanup(func() { client.Close() })
		return backendtest.Harness{Backend: redislist.Queue{Redis: client}, FIFO: true}
	})
}

const shopHeader = `package main

import (
	"context"
	"log/slog"
	"os"
	"strings"

	"example.com/shop/redislist"
	"github.com/redis/go-redis/v9"
	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/cli"
)

var reg = waybill.NewRegistry("shop")

`

// buildShop builds the page's program with a copy of the adapter, in a module outside the repository.
func buildShop(t *testing.T, folder string) string {
	t.Helper()
	const module = "github.com/waybill-go/waybill"
	root, err := filepath.Abs(repository)
	if err != nil {
		t.Fatal(err)
	}
	read := func(path string) string {
		text, err := os.ReadFile(filepath.Join(root, path))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	_, section, _ := strings.Cut(pages(t)[ownPage], "### Give it the commands")
	for name, text := range map[string]string{
		"go.mod": strings.Replace(read("go.mod"), "module "+module, "module example.com/shop", 1) +
			"require " + module + " v0.0.0\nreplace " + module + " => " + strconv.Quote(root) + "\n",
		"go.sum":                 read("go.sum"),
		"main.go":                shopHeader + goBlock.FindStringSubmatch(section)[1],
		"redislist/redislist.go": read("examples/redislist/redislist.go"),
	} {
		writeFile(t, filepath.Join(folder, name), text)
	}
	build := exec.CommandContext(t.Context(), "go", "build", "-modfile=go.mod", "-buildvcs=false", "-ldflags=-s", "-o", "shop")
	build.Dir = folder
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build the program of %s: %v\n%s", ownPage, err, out)
	}
	return filepath.Join(folder, "shop")
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestCommandsOnOwnQueue(t *testing.T) {
	t.Parallel()
	checkExample(t, "own_queue_system_test.go", ownPage, "### Test it")
	var received atomic.Int64
	destination := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { received.Add(1) }))
	defer destination.Close()
	folder := t.TempDir()
	shop, server := buildShop(t, folder), services.OwnRedis(t)
	writeFile(t, filepath.Join(folder, "receivers.yaml"), "service: shop\nreceivers:\n- {key: a, event: order, http: '"+destination.URL+"'}\n")
	start := func(args ...string) *process.Process {
		cmd := exec.Command(shop, args...)
		cmd.Dir = folder
		cmd.Env = []string{
			"WAYBILL_STORE=sqlite:shop.db", "WAYBILL_RECEIVERS=receivers.yaml",
			"WAYBILL_BACKEND=list" + strings.TrimPrefix(server.URL, "redis"),
		}
		started, err := process.Start(cmd)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(started.Kill)
		return started
	}
	output := func(p *process.Process) string {
		t.Helper()
		if !p.Wait(time.Minute) || p.Status() != 0 {
			t.Fatalf("the command has failed: %s%s", p.Output(), p.Log())
		}
		return p.Output()
	}
	stop := func(p *process.Process) {
		t.Helper()
		p.Signal(syscall.SIGTERM)
		output(p)
	}
	options, err := redis.ParseURL(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	client := redis.NewClient(options)
	defer client.Close()

	output(start("migrate"))
	output(start("fire", "order", "--payload", "{}"))
	relay := start("relay")
	poll.Until(t, "the list has the message", func() bool { return client.LLen(t.Context(), "waybill-default").Val() > 0 })
	worker := start("worker")
	poll.Until(t, "the worker delivers", func() bool { return received.Load() == 1 })
	poll.Until(t, "the status has both processes", func() bool {
		status := output(start("status"))
		return strings.HasPrefix(status, "OK") && strings.Contains(status, "1 relay") && strings.Contains(status, "1 worker")
	})
	output(start("size", "--live", "--backlog", "1000", "--run", "1s"))
	stop(relay)
	stop(worker)

	output(start("fire", "order", "--payload", "{}"))
	both := start("run")
	poll.Until(t, "run delivers", func() bool { return received.Load() >= 2 })
	stop(both)
	if n := received.Load(); n != 2 {
		t.Errorf("%d requests for 2 events", n)
	}
}
