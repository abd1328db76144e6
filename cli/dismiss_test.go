package cli

import "testing"

func TestDismissMissedEvents(t *testing.T) {
	t.Parallel()
	b := setup(t, "receivers:\n- {key: audit, event: 'order.*', exec: ['true']}\n")
	b.succeeds("relay", "--once", "--all-lanes")
	declared := b.receivers
	b.receivers = ""
	b.succeeds("fire", "order.placed", "--payload", "{}", "--receivers", b.file("other.yaml", oneReceiver))
	b.succeeds("relay", "--once", "--all-lanes", "--receivers", declared)

	b.outputHas("status", "audit got no delivery for 1 event", "set Subscribe", "bridge replay --receiver audit")
	b.fails(2, []string{"name the kind of the problem: missed,"}, "dismiss", "late")
	b.outputHas("dismiss missed --dry-run", "would be dismissed: 1")
	b.outputHas("dismiss unordered", "dismissed: 0")
	b.outputHas("dismiss missed --receiver audit --reason tests", "dismissed: 1")
	b.outputHas("dismiss missed --dry-run", "would be dismissed: 0")
}
