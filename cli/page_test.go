package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/internal/text/secrets"
	"github.com/waybill-go/waybill/ops"
)

var statusBlock = regexp.MustCompile("(?ms)^```console\n\\$ [^\n]* status\n(.*?)^```$")

// Two pages show the output of status. Each is that of a shop in a bubble, where nothing
// takes time, so it is always the same.
func TestStatusOnPages(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		page      string
		receivers []waybill.Receiver
		orders    int
		run       func(receiver string, order int) error
	}{
		{"operate/monitor.md", []waybill.Receiver{
			{Key: "crm.notify", Options: waybill.Options{Lane: "crm"}}, {Key: "mail.receipt"}, {Key: "search.index"},
		}, 91, func(receiver string, order int) error {
			switch {
			case receiver == "crm.notify" && order > 40:
				return failure("POST https://crm.example/…: connection refused")
			case receiver == "search.index" && order == 13:
				return waybill.Permanent(errors.New("POST https://search.example/…: 400 Bad Request (answer kqzt)"))
			}
			return nil
		}},
		{"quickstart.md", []waybill.Receiver{{Key: "mail.receipt"}}, 2, func(_ string, order int) error {
			if order == 2 {
				return failure("the address has no @")
			}
			return nil
		}},
	} {
		t.Run(test.page, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				reg := waybill.NewRegistry("shop")
				for _, receiver := range test.receivers {
					receiver.Event = "order.placed"
					receiver.Run = func(_ context.Context, d *waybill.Delivery) error {
						var order int
						return errors.Join(json.Unmarshal(d.Event.Payload, &order), test.run(receiver.Key, order))
					}
					reg.Add(receiver)
				}
				checkStatus(t, "../docs/"+test.page, statusAfter(t, reg, test.orders))
			})
		})
	}
}

// failure is the error of an attempt. The wait until the next one has no random part, and
// does not end at the same moment as another wait.
func failure(text string) error {
	return secrets.WithText(waybill.RetryAfter(59500*time.Millisecond), text)
}

// statusAfter returns the status of a shop with an order each 6 seconds. Heartbeats are at
// other moments.
func statusAfter(t *testing.T, reg *waybill.Registry, orders int) string {
	t.Helper()
	const half = 3 * time.Second
	time.Sleep(time.Until(night.Add(time.Duration(-2*orders) * half)))
	st, queue := sqlitetest.Memory(t, reg), local.New()
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- bridge.Run(ctx, st, queue, bridge.Options{Logger: slog.New(slog.DiscardHandler)}) }()
	for order := range orders {
		time.Sleep(half)
		if _, err := st.FireAll(ctx, waybill.Event{Name: "order.placed", Payload: fmt.Append(nil, order+1)}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(half)
	}
	report, err := ops.Status(ctx, st, queue)
	if err != nil {
		t.Fatal(err)
	}
	stop()
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	report.Database.Bytes = 8192 + 202*int64(orders) // the real size changes with each migration
	var out strings.Builder
	newApp("bridge", reg).printReport(&out, report)
	return regexp.MustCompile(`(--fingerprint) \w+`).ReplaceAllString(out.String(), "$1 fjwbrn") // the real one is random
}

func checkStatus(t *testing.T, path, status string) {
	t.Helper()
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	block := statusBlock.FindSubmatchIndex(page)
	if block == nil {
		t.Fatalf("%s has no status", path)
	}
	if *update {
		if err := os.WriteFile(path, []byte(string(page[:block[2]])+status+string(page[block[3]:])), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if diff := cmp.Diff(status, string(page[block[2]:block[3]])); diff != "" {
		t.Errorf("%s differs from the command: run go test ./cli -run TestStatusOnPages -update (-command +page):\n%s", path, diff)
	}
}

// All commands in the pages must exist, with their flags. The clock is fixed, because a time such as 06:35 is refused
// until that time of the day.
func TestCommandsOnPages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(night.Add(17 * time.Hour)))
		for line, page := range commandsOnPages(t) {
			a := newApp("bridge", waybill.NewRegistry("shop"))
			var out, stderr output
			a.root.SetOut(&out)
			a.root.SetErr(&stderr)
			a.execute(t.Context(), append(strings.Fields(line), "--help"))
			if !strings.Contains(out.String(), "Usage:") || stderr.String() != "" {
				t.Errorf("%s: bridge %s --help prints no usage: %s%s", page, line, &out, &stderr)
			}
		}
	})
}

// commandsOnPages returns a page for each command line.
func commandsOnPages(t *testing.T) map[string]string {
	t.Helper()
	codeBlock := regexp.MustCompile("(?ms)^```(?:console|sh)?\n(.*?)^```$|(?:^    [^\n]*\n)+")
	command := regexp.MustCompile(`(?m)^ *(?:\$ )?bridge ([^#|&\n]*)`)
	lines := map[string]string{}
	for _, pattern := range []string{"../*.md", "../docs/*.md", "../docs/*/*.md"} {
		paths, _ := filepath.Glob(pattern) // the patterns are valid
		for _, path := range paths {
			page, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			code := strings.Join(codeBlock.FindAllString(string(page), -1), "\n")
			for _, found := range command.FindAllStringSubmatch(code, -1) {
				lines[found[1]] = path
			}
		}
	}
	if len(lines) == 0 {
		t.Fatal("the pages have no commands")
	}
	return lines
}
