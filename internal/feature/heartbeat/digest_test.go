package heartbeat

import (
	"context"
	"reflect"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/limit"
)

// Earlier releases hash these texts. If this test fails, correct the code and not the test.
func TestTextsOfTheDigestStay(t *testing.T) {
	t.Parallel()
	options := waybill.Options{Lane: "mail", Lease: time.Minute, MaxAttempts: 3, Backoff: waybill.Backoff{Base: time.Second}}
	const old = "{Lane:mail Delay:0s Lease:1m0s Timeout:0s MaxAttempts:3 Backoff:{Base:1s Max:0s} GiveUpAfter:0s"
	subscriber := options
	subscriber.Subscribe = true
	both := subscriber
	both.OnFailure = "mail.failed"
	limited := flow.Rules{Limit: limit.Limit{Concurrency: 2, Rate: 1e-7}, PerKey: limit.Limit{Rate: 2.5, Burst: 3}, Latest: true}
	for _, c := range []struct{ got, want string }{
		{optionsText(options), old + "}"},
		{optionsText(subscriber), old + " Subscribe:true}"},
		{optionsText(both), old + " Subscribe:true OnFailure:mail.failed}"},
		{
			rulesText(flow.Rules{Keyed: true, Ordered: true}),
			"{Keyed:true Ordered:true SkipFailed:false Limit:{Concurrency:0 Rate:0 Burst:0} PerKey:{Concurrency:0 Rate:0 Burst:0}}",
		},
		{
			rulesText(limited),
			"{Keyed:false Ordered:false SkipFailed:false Limit:{Concurrency:2 Rate:1e-07 Burst:0} " +
				"PerKey:{Concurrency:0 Rate:2.5 Burst:3} Latest:true}",
		},
	} {
		if c.got != c.want {
			t.Errorf("got %s, want %s", c.got, c.want)
		}
	}
}

func TestBuiltInLeaseKeepsTheDigestOfEarlierReleases(t *testing.T) {
	t.Parallel()
	digests := func(lease time.Duration) (string, string) {
		reg := waybill.NewRegistry("shop")
		if lease > 0 {
			reg.SetDefaultLease(lease)
		}
		reg.Add(waybill.Receiver{Key: "mail", Event: "a", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		return Digest(reg), BuildDigest(reg)
	}
	builtIn, build := digests(0)
	if earlier, earlierBuild := digests(5 * time.Minute); builtIn != earlier || build != earlierBuild {
		t.Errorf("got %s and %s, want %s and %s", builtIn, build, earlier, earlierBuild)
	}
	if chosen, _ := digests(time.Minute); chosen == builtIn {
		t.Error("the digest ignores a default lease that the program has set")
	}
}

func TestEachFieldChangesTheDigest(t *testing.T) {
	t.Parallel()
	var options waybill.Options
	var rules flow.Rules
	text := func() string { return optionsText(options) + rulesText(rules) }
	var change func(name string, v reflect.Value)
	change = func(name string, v reflect.Value) {
		before := text()
		switch {
		case name == "Flow": // Rules stands for it
			return
		case v.Kind() == reflect.Struct:
			for field, value := range v.Fields() {
				change(field.Name, value)
			}
		case v.Kind() == reflect.Bool:
			v.SetBool(true)
		default:
			v.Set(reflect.ValueOf('a').Convert(v.Type()))
		}
		if text() == before {
			t.Errorf("the digest ignores %s: add it to its text with ifSet", name)
		}
	}
	change("Options", reflect.ValueOf(&options).Elem())
	change("Rules", reflect.ValueOf(&rules).Elem())
}
