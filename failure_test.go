package waybill_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
)

func TestFailureEventsThatAreRefused(t *testing.T) {
	t.Parallel()
	// Each line is a key, its events and its failure event, or "rename FORMER KEY".
	for name, c := range map[string]struct{ declared, want string }{
		"a chain":          {"a x a.failed; b a.failed b.failed; log * -", ""},
		"a shared event":   {"a x failed; b y failed; c failed c.failed; d failed c.failed", ""},
		"itself":           {"a x x", `receiver "a": failure events form a circle: a fires x, which a receives`},
		"every event":      {"a * a.failed", "a fires a.failed, which a receives"},
		"a pattern":        {"a order.* parcel.failed; b parcel.* order.failed", "b fires order.failed, then a fires parcel.failed, which b"},
		"a list":           {"a x,c.failed a.failed; c b.failed c.failed; b y,a.failed b.failed", "b fires b.failed, then c fires c.failed, then a"},
		"a rename":         {"a x y; rename old a; b y x", "b fires x, then a fires y, which b receives"},
		"an Outbox":        {"waybill.asynq.mail waybill.asynq.mail x; a x waybill.asynq.mail", "reserved for Waybill"},
		"a reserved name":  {"a x waybill.action", "reserved for Waybill"},
		"a name with *":    {"a x order.*", "is a pattern: name one event"},
		"a too long name":  {"a x " + strings.Repeat("n", 256), "the limit is 255"},
		"a name with \x01": {"a x a\x01", "control characters"},
	} {
		reg := waybill.NewRegistry("shop")
		for line := range strings.SplitSeq(c.declared, ";") {
			words := strings.Fields(line)
			if words[0] == "rename" {
				reg.Rename(words[1], words[2])
				continue
			}
			reg.Add(waybill.Receiver{
				Key: words[0], Events: strings.Split(words[1], ","),
				Options: waybill.Options{OnFailure: strings.TrimPrefix(words[2], "-")},
				Run:     func(context.Context, *waybill.Delivery) error { return nil },
			})
		}
		if err := reg.Err(); (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%q: got the error %v, want %q", name, err, c.want)
		}
	}
}
