package declare_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/declare"
	"github.com/waybill-go/waybill/waybilltest"
)

func eventWith(name, payload string) waybill.Event {
	return waybill.Event{Name: name, Payload: []byte(payload)}
}

// A program that only fires has neither the variable nor the command, and needs the flow.
func TestLoadReadsTheFlow(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "r.yaml")
	err := os.WriteFile(path, []byte(`receivers:
  - key: crm.sync
    event: [order.placed, order.*, user.deleted]
    http: https://crm.example/${WAYBILL_DECLARE_NONE}
    flow:
      by: customer.id
      ordered: true
      skip_failed: true
      latest: true
      shared_rate: crm
      limit: {concurrency: 20, rate: 120/min}
      per_key: {concurrency: 1, rate: 5/s, burst: 2}
  - {key: export, event: user.deleted, exec: [no-such-program], flow: {limit: {concurrency: 2}}}
`), 0o600)
	reg := waybill.NewRegistry("shop")
	if err := errors.Join(err, declare.Load(reg, path)); err != nil {
		t.Fatal(err)
	}
	got := *reg.Receiver("crm.sync").Flow
	got.Key = nil
	if diff := cmp.Diff(waybill.Flow{
		Ordered: true, SkipFailed: true, Latest: true, SharedRate: "crm",
		Limit: waybill.Limit{Concurrency: 20, Rate: 2, Per: time.Second}, PerKey: waybill.Limit{Concurrency: 1, Rate: 5, Per: time.Second, Burst: 2},
	}, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	for name, want := range map[string]string{"order.placed": "crm.sync(7)", "order.paid": "crm.sync(7)", "user.deleted": "crm.sync(7)export()", "user.added": ""} {
		plan, err := reg.Plan(t.Context(), eventWith(name, `{"customer": {"id": 7}}`))
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, d := range plan.Deliveries {
			got += fmt.Sprintf("%s(%s)", d.Receiver, d.Target)
		}
		if got != want {
			t.Errorf("%s goes to %q, want %q", name, got, want)
		}
	}
}

func TestKeyInThePayload(t *testing.T) {
	t.Parallel()
	keyOf := func(flow, payload string) (string, error) {
		reg, err := load(t, "receivers: [{key: a, event: x, exec: [sh], flow: {by: customer.id"+flow+"}}]")
		if err != nil {
			t.Fatal(err)
		}
		plan, err := reg.Plan(t.Context(), eventWith("x", payload))
		if err != nil {
			return "", err
		}
		return plan.Deliveries[0].Target, nil
	}
	with := func(value string) string { return `{"id": 1, "customer": {"ID": 2, "id":  ` + value + ` }}` }
	for payload, want := range map[string]string{
		with(`"acme"`): "acme", with(`" M\u00fcller\n"`): " Müller\n", with(`"null"`): "null", with(`42`): "42", with(`"42"`): "42", with(`0`): "0",
		with(`9007199254740993`): "9007199254740993", with(`-1.50`): "-1.50", with(`1e999`): "1e999", with(`false`): "false",
		with(`null`): "", with(`""`): "", `{"customer": {"ID": 2}}`: "", `{"customer": null}`: "", `{"customer": "acme"}`: "",
		`{"customer": [{"id": 1}]}`: "", `{"customer.id": 1}`: "", `7`: "", `null`: "",
	} {
		if got, err := keyOf("", payload); got != want || err != nil {
			t.Errorf("%s has the key %q, %v; want %q", payload, got, err, want)
		}
		got, err := keyOf(", ordered: true", payload)
		if got != want || (want == "") != strings.Contains(fmt.Sprint(err), "no value at customer.id") {
			t.Errorf("with order, %s has the key %q, %v; want %q", payload, got, err, want)
		}
	}
	for _, value := range []string{`{}`, `["t0ps3cret"]`} {
		if _, err := keyOf("", with(value)); !strings.Contains(fmt.Sprint(err), "a list at customer.id") || strings.Contains(fmt.Sprint(err), "t0ps3cret") {
			t.Errorf("%s: %v", value, err)
		}
	}
}

func TestMistakesInAFlow(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"true":                                    "5: flow: this has no fields: write {by:",
		"{}":                                      "5: flow: this has no fields",
		"{by: id, orderd: true}":                  "5: flow.orderd: unknown field: use one of by, ordered",
		"{by: [a, b]}":                            "5: flow.by: this is a list",
		"{by: ''}":                                `5: flow.by: "" is not a path`,
		"{by: $.id}":                              "5: flow.by: $.id is not a path",
		"{by: .id}":                               "5: flow.by: .id is not a path",
		"{by: a..b}":                              "5: flow.by: a..b is not a path",
		"{by: 'items[0]'}":                        "5: flow.by: items[0] is not a path",
		"{by: '${KEY}'}":                          "5: flow.by: ${KEY} is not a path",
		"\n    ordered: true":                     "6: flow.ordered: this needs a key",
		"{per_key: {rate: 1/s}}":                  "5: flow.per_key: this needs a key",
		"{by: id, skip_failed: true}":             "2: only an ordered receiver can skip failed deliveries: make its flow ordered",
		"{by: id, latest: true}":                  "2: only an ordered receiver has a latest event: make its flow ordered",
		"{shared_rate: crm}":                      "2: it has no rate to share: add one to its limit",
		"{limit: 20}":                             "5: flow.limit: this has no fields: write {concurrency:",
		"{limit: {concurrency: 0}}":               "5: flow.limit.concurrency: 0 is not a whole number above 0",
		"{limit: {\n\n    concurrency: 10001}}":   "2: limit: concurrency 10001 is not between 1 and 10000",
		"{limit: {rate: 0/s}}":                    "5: flow.limit.rate: 0/s: the rate must be above 0",
		"{limit: {rate: 2e6, burst: 1}}":          "2: limit: a rate of",
		"{limit: {rate: 1/400d}}":                 "2: limit: a rate of",
		"{limit: {rate: fast, burst: 1}}":         "5: flow.limit.rate: fast: write it like 20/s",
		"{limit: {rate: 1/s,\n    burst: 10001}}": "2: limit: burst 10001 is not between",
		"{limit: {rate: 1/day, burst: 9999}}":     "2: limit: burst 9999 is more than ten years",
		"{by: id, per_key: {burst: 2}}":           "2: limit per key: it has a burst",

		"{by: id, ordered: true, per_key: {concurrency: 2}}": "2: an ordered key runs one delivery at a time",
	} {
		reg, err := load(t, "receivers:\n- key: a\n  event: x\n  exec: [sh]\n  flow: "+text)
		got := strings.Replace(fmt.Sprint(err), `receiver "a": `, "", 1)
		if !strings.HasPrefix(got, "r.yaml:"+want) || strings.Contains(got, "\n") || len(reg.Receivers("")) > 0 {
			t.Errorf("%s: %v, want only %q", text, err, want)
		}
	}
}

func TestMistakesInAListOfEvents(t *testing.T) {
	t.Parallel()
	for list, want := range map[string]string{"[]": "at least one value", "[a, [b]]": "item 2 is not a single value", "[a, 'b ']": "white space"} {
		_, err := load(t, "receivers:\n- key: a\n  event: "+list+"\n  exec: [sh]")
		if got := fmt.Sprint(err); !strings.Contains(got, `: receiver "a": `) || !strings.Contains(got, want) || strings.Contains(got, "\n") {
			t.Errorf("%s: %v, want only %q", list, err, want)
		}
	}
}

func TestCommandGetsItsKey(t *testing.T) {
	t.Parallel()
	reg, err := load(t, `receivers:
- {key: a, event: x, flow: {by: id}, exec: [sh, -c, 'test "$WAYBILL_TARGET" = "a; \$b"']}`)
	if err != nil {
		t.Fatal(err)
	}
	for key, same := range map[string]bool{"a; $b": true, "other": false} {
		if err := waybilltest.Run(t, reg, "a", eventWith("x", fmt.Sprintf(`{"id": %q}`, key))); (err == nil) != same {
			t.Errorf("%q: %v", key, err)
		}
	}
}

func TestKeyMustFitItsReceiver(t *testing.T) {
	t.Parallel()
	reg, err := load(t, `receivers:
  - {key: hook, event: hook, http: 'http://crm.example', flow: {by: id}}
  - {key: command, event: command, exec: [sh], flow: {by: id, ordered: true}}
`)
	if err != nil {
		t.Fatal(err)
	}
	type account struct{ ID string }
	waybill.Declare[account](reg, "go")
	waybill.On(reg, "go", func(context.Context, account) error { return nil },
		waybill.Options{Flow: &waybill.Flow{Key: waybill.KeyOf(func(a account) string { return a.ID }), Ordered: true}})
	for _, test := range []struct{ event, key, says string }{
		{"hook", strings.Repeat("k", 8000), ""},
		{"hook", strings.Repeat("k", 8001), `the key at id needs 8001 bytes in the header Waybill-Target, and the limit is 8000`},
		{"hook", strings.Repeat("ü", 2000), "needs 12000 bytes"},
		{"command", strings.Repeat("ü", 16_000), ""},
		{"command", strings.Repeat("k", 32_001), "needs 32001 bytes in the variable WAYBILL_TARGET, and the limit is 32000"},
		{"go", strings.Repeat("k", 200_000), ""},
		{"hook", `a\u0000`, `the key "a\x00" is not valid text: remove its NUL bytes`},
	} {
		_, err := reg.Plan(t.Context(), eventWith(test.event, `{"id":"`+test.key+`"}`))
		if (err == nil) != (test.says == "") || (err != nil && !strings.Contains(err.Error(), test.says)) {
			t.Errorf("%s with a key of %d bytes: %.200v, want %q", test.event, len(test.key), err, test.says)
		}
	}
}
