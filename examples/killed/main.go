// Command killed shows how soon the work of a killed worker restarts. It starts a copy of itself as a worker, kills that in
// the middle of a run, and waits for another worker to take over. The run's lease is the default of five minutes.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store/sqlite"
)

type ReportRequested struct{}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var err error
	switch {
	case runtime.GOOS != "linux":
		fmt.Println("Only on Linux does Waybill notice a killed worker. Here its runs would wait for their leases.")
	case len(os.Args) > 1:
		err = beKilled(ctx, os.Args[1])
	default:
		err = kill(ctx)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func open(ctx context.Context, path string, report func(context.Context, ReportRequested) error) (*sqlite.Store, error) {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[ReportRequested](reg, "report.requested")
	waybill.On(reg, "report.build", report)
	return sqlite.Open(ctx, path, reg)
}

func work(ctx context.Context, st *sqlite.Store) error {
	return bridge.Run(ctx, st, local.New(), bridge.Options{Logger: slog.New(slog.DiscardHandler)})
}

// beKilled starts a report that never ends.
func beKilled(ctx context.Context, path string) error {
	st, err := open(ctx, path, func(ctx context.Context, _ ReportRequested) error {
		fmt.Println("running")
		<-ctx.Done()
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	defer st.Close()
	if _, err := st.FireNow(ctx, ReportRequested{}); err != nil {
		return err
	}
	return work(ctx, st)
}

func kill(ctx context.Context) error {
	folder, err := os.MkdirTemp("", "waybill-killed")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	path := filepath.Join(folder, "reports.db")
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	restarted := make(chan time.Time, 1)
	st, err := open(ctx, path, func(context.Context, ReportRequested) error {
		restarted <- time.Now()
		stop()
		return nil
	})
	if err != nil {
		return err
	}
	defer st.Close()

	victim, err := startVictim(ctx, st, path)
	if err != nil {
		return err
	}
	fmt.Println("A worker is in the middle of a run with a lease of 5 minutes. kill -9", victim.Process.Pid)
	killed := time.Now()
	if err := victim.Process.Kill(); err != nil {
		return err
	}
	_ = victim.Wait() // reports the signal
	if err := work(ctx, st); err != nil || len(restarted) == 0 {
		return errors.Join(errors.New("the run has not restarted"), err)
	}
	fmt.Printf("Another worker restarted the run after %.1f s.\n", (<-restarted).Sub(killed).Seconds())
	return nil
}

// startVictim returns when the worker runs the report, and has told the database about itself.
func startVictim(ctx context.Context, st *sqlite.Store, path string) (*exec.Cmd, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	victim := exec.CommandContext(ctx, program, path)
	victim.Stderr = os.Stderr
	output, err := victim.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := victim.Start(); err != nil {
		return nil, err
	}
	if _, err := bufio.NewReader(output).ReadString('\n'); err != nil {
		return nil, fmt.Errorf("wait for the worker: %w", err)
	}
	for ; ; time.Sleep(20 * time.Millisecond) {
		status, err := ops.Status(ctx, st, nil)
		if err != nil {
			return nil, err
		}
		for _, process := range status.Processes {
			if process.Kind == "worker" && process.QuickRecovery {
				return victim, nil
			}
		}
	}
}
