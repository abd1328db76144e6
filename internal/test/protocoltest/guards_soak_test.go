//go:build soak

package protocoltest

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// guards lists mistakes that a store could have. To make a mistake, the store in memory omits
// these guards.
var guards = map[string][]string{
	"a take compares the status only":             {"Take compares claimed_by", "Take compares claimed_at"},
	"a take does not compare claimed_at":          {"Take compares claimed_at"},
	"a take leaves the relay's claim":             {"Take makes a claim"},
	"a take reads the row, then writes it":        {"Take is one statement"},
	"an ack compares the id only":                 {"Ack compares status", "Ack compares claimed_by", "Ack compares claimed_at"},
	"an ack does not compare the status":          {"Ack compares status"},
	"an ack compares the status only":             {"Ack compares claimed_by", "Ack compares claimed_at"},
	"an ack does not compare claimed_at":          {"Ack compares claimed_at"},
	"a repeated ack is lost":                      {"Ack looks into the history"},
	"a claim takes rows with a valid lease":       {"Claim compares the lease"},
	"a claim leaves rows with an expired lease":   {"Claim takes expired rows"},
	"a cancellation takes claimed rows":           {"Cancel leaves claimed rows"},
	"a retry takes claimed rows":                  {"Retry leaves claimed rows"},
	"a retry resets claimed_at":                   {"Retry brings claimed_at back"},
	"a replay does not look into the history":     {"Replay looks into the history"},
	"a replay reads the rows, then writes them":   {"Replay is one statement"},
	"an extension does not compare the claim":     {"Extend compares claimed_by", "Extend compares claimed_at"},
	"a release does not compare the claim":        {"Release compares claimed_by", "Release compares claimed_at"},
	"claimed_at is now, even on a clock set back": {"claimed_at grows"},
}

func TestStoreWithoutGuard(t *testing.T) {
	setFlag("rapid.shrinktime", "0s") // the shortest failure is not needed
	t.Cleanup(func() { setFlag("rapid.shrinktime", "30s") })
	for mistake, weak := range guards {
		t.Run(mistake, func(t *testing.T) {
			found, scenarios := &recorder{TB: t}, 0
			ended := make(chan struct{})
			go func() { // a failure ends the goroutine
				defer close(ended)
				const checks = 50000 // at most, because the first failure ends the test
				check(found, checks, func(rt *rapid.T, ctx context.Context) {
					scenarios++
					scenario(rt, ctx, openMemory(t, weak...))
				})
			}()
			<-ended
			if !strings.HasPrefix(found.report, "[rapid] failed after ") {
				t.Fatalf("not found in %d scenarios: %s", scenarios, found.report)
			}
			_, violation, _ := strings.Cut(found.report, " tests: ")
			t.Logf("found after %d scenarios: %.300s", scenarios, violation)
		})
	}
}

// recorder records a failure that a test expects.
type recorder struct {
	testing.TB
	failed bool
	report string
}

func (r *recorder) Helper()                           {}
func (r *recorder) Logf(string, ...any)               {}
func (r *recorder) Log(...any)                        {}
func (r *recorder) Failed() bool                      { return r.failed }
func (r *recorder) Fail()                             { r.failed = true }
func (r *recorder) Error(args ...any)                 { r.Errorf("%s", fmt.Sprint(args...)) }
func (r *recorder) Fatal(args ...any)                 { r.Fatalf("%s", fmt.Sprint(args...)) }
func (r *recorder) Fatalf(format string, args ...any) { r.Errorf(format, args...); r.FailNow() }

func (r *recorder) Errorf(format string, args ...any) {
	if !r.failed {
		r.report = fmt.Sprintf(format, args...)
	}
	r.failed = true
}

func (r *recorder) FailNow() {
	r.failed = true
	runtime.Goexit()
}
