package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/declare"
)

func load(t *testing.T, text string) (*waybill.Registry, error) {
	t.Helper()
	path, reg := filepath.Join(t.TempDir(), "receivers.yaml"), waybill.NewRegistry("shop")
	check(t, os.WriteFile(path, []byte(text), 0o600))
	return reg, declare.Load(reg, path)
}

const everyField = `
service: shop
receivers:
- {key: defaults, event: e, http: 'http://127.0.0.1:9'}
- {key: short, event: '*', exec: ['true']}
- {key: command, event: e, exec: {command: ['true'], dir: /, env: {A: b}, defer_for: 5m, permanent_exit: [65]}}
- key: full
  event: e
  lane: mail
  delay: 1s
  lease: 2s
  timeout: 3s
  max_attempts: 4
  backoff: {base: 5s, max: 6s}
  give_up_after: 7s
  http: {url: 'http://127.0.0.1:9', method: PUT, headers: {A: b}}
lanes:
  mail: {queue: outgoing, queue_lease: 8s, in_relay: true}
`

func TestCompatibleYAML(t *testing.T) {
	t.Parallel()
	var facts []string
	// The error for an unknown field lists the fields that the reader has asked for.
	for section, file := range map[string]string{
		"":                     "{%s}",
		"lanes.*.":             "lanes: {a: {%s}}",
		"events.*.":            "events: {a: {%s}}",
		"schedules[].":         "schedules: [{%s}]",
		"receivers[].":         "receivers: [{%s}]",
		"receivers[].backoff.": "receivers: [{backoff: {%s}}]",
		"receivers[].http.":    "receivers: [{http: {%s}}]",
		"receivers[].exec.":    "receivers: [{exec: {%s}}]",

		"receivers[].flow.":         "receivers: [{flow: {%s}}]",
		"receivers[].flow.limit.":   "receivers: [{flow: {limit: {%s}}}]",
		"receivers[].flow.per_key.": "receivers: [{flow: {by: a, per_key: {%s}}}]",
	} {
		_, err := load(t, fmt.Sprintf(file, "zzzzzzzz: 1"))
		_, known, _ := strings.Cut(fmt.Sprint(err), "use one of ")
		known, _, _ = strings.Cut(known, "\n")
		for name := range strings.SplitSeq(known, ", ") {
			facts = append(facts, "field "+section+name)
		}
	}
	reg, err := load(t, everyField)
	check(t, err)
	for _, key := range []string{"defaults", "full"} {
		r := reg.Receiver(key)
		lane := reg.Lanes()[r.Lane]
		facts = append(facts, factsOf("value of "+key, map[string]any{
			"lane": r.Lane, "delay": r.Delay, "lease": r.Lease, "timeout": r.Timeout, "max_attempts": r.MaxAttempts,
			"base": r.Backoff.Base, "max": r.Backoff.Max, "give_up_after": r.GiveUpAfter,
			"queue": lane.Queue, "queue_lease": lane.QueueLease, "in_relay": lane.InRelay,
		})...)
	}
	Check(t, "yaml", facts)
}

func factsOf[T any](prefix string, values map[string]T) (facts []string) {
	for name, value := range values {
		facts = append(facts, fmt.Sprintf("%s %s=%v", prefix, name, value))
	}
	return facts
}
