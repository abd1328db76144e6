package declare_test

import (
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/declare"
)

// loadOld returns the error and the warnings. Its tests are not parallel, because the log is global.
func loadOld(t *testing.T, reg *waybill.Registry, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "r.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	var said strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&said)
	if err := declare.LoadToRun(reg, path, func(_ string, lane waybill.LaneOptions) bool { return lane.InRelay }); err != nil {
		said.WriteString(err.Error())
	}
	return said.String()
}

// The file has every field of commit e0858d5.
func TestOldFile(t *testing.T) {
	reg := waybill.NewRegistry()
	if said := loadOld(t, reg, `
receivers:
  - key: crm.sync
    event: order.placed
    lane: crm
    site: task
    lease: 60s
    timeout: 20m
    heartbeat: true
    max_attempts: 8
    backoff: {base: 2s, cap: 10m}
    give_up_after: 12h
    http: {url: 'https://crm.example.com/hooks', method: POST, headers: {A: b}}
  - key: stock.export
    event: stock.counted
    site: relay
    heartbeat: false
    exec: {command: ['true'], dir: /, env: {A: b}, defer_for: 5m, permanent_exit: []}
lanes:
  crm: {handoff_lease: 25m}
  default: {handoff_lease: 1m}
`); said != "" {
		t.Fatal(said)
	}
	want := waybill.Options{
		Lane: "crm", Lease: time.Minute, Timeout: 20 * time.Minute, MaxAttempts: 8, GiveUpAfter: 12 * time.Hour,
		Backoff: waybill.Backoff{Base: 2 * time.Second, Max: 10 * time.Minute},
	}
	if got := reg.Receiver("crm.sync").Options; got != want {
		t.Errorf("options %+v, want %+v", got, want)
	}
	for lane, want := range map[string]waybill.LaneOptions{"crm": {QueueLease: 25 * time.Minute}, "default": {QueueLease: time.Minute, InRelay: true}} {
		if got := reg.Lanes()[lane]; got != want {
			t.Errorf("lane %s has %+v, want %+v", lane, got, want)
		}
	}
}

func TestOldFieldsThatCannotApply(t *testing.T) {
	for fields, want := range map[string]string{
		"site: relay":                              "is ignored setting=site",
		"site: relay, lane: of-program":            "is ignored setting=site",
		"site: relay, lane: own":                   "no-such-program",
		"site: moon":                               "site: moon is not task or relay",
		"heartbeat: false, lease: 1s, timeout: 2s": "is ignored setting=heartbeat",
		"heartbeat: often":                         "heartbeat: often: write true or false",
		"backoff: {cap: 1m, max: 2m}":              "backoff.cap: this is the earlier name of max",
		"backoff: {cap: 60}":                       "backoff.cap: 60: the unit is missing",
	} {
		reg := waybill.NewRegistry()
		reg.AddLane("of-program", waybill.LaneOptions{})
		said := loadOld(t, reg, fmt.Sprintf("receivers:\n- {key: a, event: e, exec: ['true']}\n- {key: b, event: e, exec: [no-such-program], %s}", fields))
		if !strings.Contains(said, want) || reg.Lanes()["default"].InRelay || reg.Err() != nil {
			t.Errorf("%s: %q and the lanes %v, want %q", fields, said, reg.Lanes(), want)
		}
	}
}
