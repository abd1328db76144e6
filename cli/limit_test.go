package cli

import (
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
)

const orderedReceiver = `receivers:
- key: crm
  event: [order.placed, order.paid]
  max_attempts: 1
  exec: {command: ['false']}
  flow: {by: customer, ordered: true, limit: {rate: 100/s}}
- {key: mail, event: order.placed, lane: mail, exec: {command: ['true']}}
`

func (b *testBundle) says(got string, parts ...string) {
	b.t.Helper()
	for _, part := range parts {
		if !strings.Contains(strings.Join(strings.Fields(got), " "), part) {
			b.t.Errorf("%q is not in:\n%s", part, got)
		}
	}
}

func TestLimit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, orderedReceiver)
		b.says(b.succeeds("receivers").out, "crm order.placed, order.paid default", "RECEIVER FLOW crm ordered; rate 100/s")
		b.says(b.succeeds("limit").out, "crm all deliveries rate 100/s rate 100/s - crm each key, in order none none -")

		b.says(b.succeeds("limit", "mail", "--rate", "1/h", "--reason", "a test").out, "the limit for all deliveries of mail is rate 1/h", "rate 1/h none rate 1/h, by ")
		for range 3 {
			b.succeeds("fire", "order.placed", "--payload", `{"customer": "a"}`)
		}
		_, stop := b.start("run", "--backend", "local:")
		poll.Until(t, "the status names the limit", func() bool {
			status := b.succeeds("status").out
			return strings.Contains(status, "mail: 2 deliveries are waiting for the rate limit of 1/h, set by ") && strings.Contains(status, "more workers do not help")
		})
		stop()
		b.says(b.succeeds("running").out, "2 deliveries are waiting for the rate limit of 1/h, set by ")
		b.says(b.run("size", "--live", "--lane", "mail").err, "mail: 2 deliveries are waiting for the rate limit of 1/h", "more workers do not help")
		b.says(b.succeeds("show", "--payload", "action=limit").out, `"reason": "a test"`, `"receiver": "mail"`)
		b.says(b.succeeds("limit", "mail", "--rate", "None").out, "there is no limit for all deliveries of mail", "rate none, by ")
		b.says(b.succeeds("limit", "mail", "--reset", "--json").out, `[ { "receiver": "mail", "scope": "receiver", "in_force": {}, "declared": {}, "set": null } ]`)
		b.says(b.succeeds("limit", "crm", "--target", "b", "--rate", "1").err, "the limit may have no effect", "check its spelling")

		for args, want := range map[string]string{
			"--rate 1":                          "name a receiver",
			"crm --rate 0":                      "none to lift the limit; a pause stops all deliveries",
			"crm --concurrency -1":              "use a value above 0",
			"crm --reset --burst 1":             "--reset excludes",
			"crm --per-key --target a --rate 1": "exclude each other",
		} {
			b.fails(2, []string{want}, strings.Fields("limit "+args)...)
		}
		b.fails(1, []string{`there is no receiver "crn": use one of crm, mail`}, "limit", "crn")
	})
}

func TestLimitSaysWhoSharesARate(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, `receivers:
- {key: import, event: a, lane: bulk, exec: ['true'], flow: &crm {shared_rate: crm, limit: {rate: 100/s}}}
- {key: update, event: b, exec: ['true'], flow: *crm}
`)
		const members = `the shared rate "crm" applies to import and update`
		if out := b.succeeds("limit").out; strings.Count(out, members) != 1 {
			t.Errorf("want %q once in:\n%s", members, out)
		}
		b.says(b.succeeds("receivers").out, `import rate 100/s; shared rate "crm"`)
		b.says(b.succeeds("limit", "update", "--rate", "5/s").out, "the rate also changes for import, because it is shared", members)
		b.says(b.succeeds("limit", "import").out, "import all deliveries rate 5/s rate 100/s")
	})
}

func TestANewSharedRateKeepsASmallBurst(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, `receivers:
- {key: import, event: a, exec: ['true'], flow: &crm {shared_rate: crm, limit: {rate: 80/s, burst: 5}}}
- {key: update, event: b, exec: ['true'], flow: *crm}
- {key: alone, event: c, exec: ['true'], flow: {limit: {rate: 80/s, burst: 5}}}
`)
		for _, rate := range []string{"40/s", "1/s", "none"} {
			b.succeeds("limit", "update", "--rate", rate)
			b.succeeds("limit", "update", "--rate", "40/s")
			b.says(b.succeeds("limit", "import").out, "import all deliveries rate 40/s, burst 5 rate 80/s")
		}
		b.succeeds("limit", "alone", "--rate", "40/s")
		b.says(b.succeeds("limit", "alone").out, "alone all deliveries rate 40/s rate 80/s")
	})
}

// The remedies of a blocked key work, and the key stays text.
func TestBlockedKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := setup(t, orderedReceiver)
		for range 3 {
			b.succeeds("fire", "order.paid", "--payload", `{"customer": "ann's \u001b[2J"}`)
		}
		run := func() {
			for range 2 { // the second claim finds the block
				b.run("relay", "--once", "--backend", "local:")
			}
		}
		run()
		status := b.succeeds("status").out
		b.says(status, `key ann's \x1b[2J is blocked by delivery 1, which failed; 2 are waiting behind it`, "`bridge cancel --status failed delivery 1`", "bridge retry delivery 1")
		b.says(b.succeeds("show", "delivery", "3").out, `\x1b[2J is blocked by delivery 1`, "next: bridge retry --wait delivery 1")
		b.says(b.succeeds("retry", "1").out, "retried: 1")
		run()
		b.says(b.succeeds("cancel", "--status", "failed", "1").out, "cancelled: 1")
		run()
		b.says(b.succeeds("status").out, "is blocked by delivery 2, which failed; 1 is waiting behind it")
	})
}
