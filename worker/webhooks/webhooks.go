// Package webhooks sends events to URLs that your customers have entered, and that you therefore can't trust. For the
// fixed URL of one of your own services, use package [httpreceiver] instead.
//
// You keep the endpoints in your own tables, and give [On] two functions that read them.
//
// Each request is a POST with the unchanged payload, signed according to Standard Webhooks. It doesn't include the
// event's headers, your trace or any database ids. To keep customers out of your internal network, requests only go to
// public addresses, and redirects aren't followed.
//
// When an endpoint is down, Waybill only tries it now and then. Its deliveries wait in the database, and other
// endpoints aren't held up. docs/webhooks.md has the details. An endpoint also counts as down if it always times out on
// a few particular payloads, so its other deliveries may have to wait until those are given up or cancelled.
//
// An invalid URL, a malformed secret and a blocked address are all treated as if the endpoint hadn't responded. The
// longer an endpoint has been down, the longer it is postponed, up to 15 minutes. A Retry-After header can also postpone
// the one delivery for up to an hour.
//
// [httpreceiver]: https://pkg.go.dev/github.com/waybill-go/waybill/worker/httpreceiver
package webhooks

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"net/netip"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/optional"
	"github.com/waybill-go/waybill/worker/internal/post"
)

// Options are optional properties of On.
type Options struct {
	// Options are those of every receiver. Four of them differ:
	//
	//   - Timeout limits a request with its answer. Defaults to 15s.
	//   - GiveUpAfter is how long an endpoint can fail before its deliveries of that age are given up. Defaults to
	//     3 days. A time without requests, such as a pause, counts for at most a tenth of it.
	//   - Backoff defaults to a minute, doubling up to 6h: 3 days in all.
	//   - Flow.PerKey limits each endpoint. Defaults to 2 requests at a time, and 10 a second.
	waybill.Options
	// GiveUp is called with the last error before a delivery fails for good, so that you can notify the customer. Don't
	// disable the endpoint because of one call: it may have rejected only this payload, and be accepting all the others.
	//
	// It can be called more than once, because the delivery stays unfinished if GiveUp returns an error or the worker is
	// killed. Use [waybill.DeliveryFrom] to get the delivery.
	//
	// After an error, the request and the call are repeated in 5 minutes. A delivery can fail without a
	// successful call only in these cases:
	//
	//   - GiveUp fails in all attempts of a delivery that is older than GiveUpAfter.
	//   - One of the application's functions panics in the last attempt.
	//   - The lookup takes more than 30s in the last attempt, and the delivery has been postponed for GiveUpAfter.
	//   - The proxy cannot be used for GiveUpAfter, and then in all attempts.
	//   - The lookup returns ErrDeleted.
	//   - The payload cannot be decoded, or the delivery crashes its workers again and again.
	GiveUp func(ctx context.Context, id string, cause error) error
	// AllowNetworks lists private addresses that endpoints may use, such as 127.0.0.1/32 in tests. Any customer can
	// then send requests to any port at these addresses.
	AllowNetworks []netip.Prefix
	// DenyNetworks are refused, even if they are public or in AllowNetworks. List your own public addresses here.
	DenyNetworks []netip.Prefix
	// Proxy is the URL of a proxy for all requests, as in "http://user:password@proxy.internal:3128". Its own address
	// can be private. The worker still looks up and checks the address of an endpoint. It then asks for a tunnel to
	// that address with CONNECT, even for http://. If the proxy cannot be used, deliveries wait for it.
	//
	// A 403, a 5xx or silence after CONNECT counts against the endpoint, because that is how a proxy reports an address
	// that it cannot reach. So does a 407 without Proxy-Authenticate, with which Smokescreen denies an address.
	Proxy string
}

// Endpoint is where a customer receives events.
type Endpoint struct {
	// URL can have a user and a password. Errors contain only its scheme and host.
	URL string
	// Secrets sign each request: one, or two during a rotation. Empty ones are ignored. See NewSecret.
	Secrets []string
}

// ErrDeleted is what your lookup function should return for a deleted or disabled endpoint. Its deliveries then fail
// without a request, and without a call to [Options.GiveUp]. The status only reports them if they hold up an ordered key
// or a batch, and you can retry them for as long as their events are kept.
var ErrDeleted = errors.New("the endpoint is deleted")

// NewSecret returns a random signing secret for an [Endpoint], in the format that Standard Webhooks libraries expect.
func NewSecret() string {
	key := make([]byte, 32)
	rand.Read(key) // it never fails
	return post.SecretPrefix + base64.StdEncoding.EncodeToString(key)
}

const (
	defaultTimeout     = 15 * time.Second
	defaultGiveUpAfter = 72 * time.Hour
	defaultBackoff     = time.Minute
	defaultConcurrency = 2
	defaultRate        = 10

	// functionsTime is what a run has for the lookup and GiveUp, on top of the timeout of its request.
	functionsTime = 30 * time.Second
)

// On registers a receiver that sends each event to its endpoints. T is as in waybill.On.
//
// endpoints returns the ids of the endpoints that get an event. Fire calls it inside its transaction, as for
// waybill.OnEach. An id is the target of its delivery, so logs and the dashboard show it. Include
// disabled endpoints, or they won't have deliveries that you can retry once they are enabled again. Never reuse the id
// of a deleted endpoint, because the new one would get its deliveries.
//
// lookup returns an endpoint, or ErrDeleted if it is deleted or disabled. It is called before each request,
// so a new URL or secret also applies to deliveries that wait.
func On[T any](
	reg *waybill.Registry, key string,
	endpoints func(ctx context.Context, event T) ([]string, error),
	lookup func(ctx context.Context, id string) (Endpoint, error),
	opts ...Options,
) {
	options, err := optional.One(opts)
	if err != nil { // only the registry can report that, and it has the same rule
		waybill.OnEach[T](reg, key, nil, nil, make([]waybill.Options, len(opts))...)
		return
	}
	options = options.withDefaults()
	transport := post.Guarded(options.checkAddress, options.Proxy, options.Timeout)
	r := &receiver{lookup: lookup, options: options, transport: transport}
	register(reg, key, endpoints, r)
}

func register[T any](
	reg *waybill.Registry, key string, endpoints func(context.Context, T) ([]string, error), r *receiver,
) {
	targets := func(ctx context.Context, event T) ([]waybill.Target, error) {
		ids, err := endpoints(ctx, event)
		found := make([]waybill.Target, len(ids))
		for i, id := range ids {
			found[i].Name = id
		}
		return found, err
	}
	run := func(ctx context.Context, _ T, _ string) error { return r.run(ctx, waybill.DeliveryFrom(ctx)) }
	options := r.options.Options
	if options.Timeout > 0 { // the registry refuses a negative one
		options.Timeout += functionsTime
	}
	waybill.OnEach(reg, key, targets, run, options)
}

func (o Options) withDefaults() Options {
	o.Timeout = cmp.Or(o.Timeout, defaultTimeout)
	o.GiveUpAfter = cmp.Or(o.GiveUpAfter, defaultGiveUpAfter)
	o.Backoff = cmp.Or(o.Backoff, waybill.Backoff{Base: defaultBackoff})
	var flow waybill.Flow
	if o.Flow != nil {
		flow = *o.Flow
	}
	if flow.PerKey.Rate == 0 && flow.PerKey.Per == 0 {
		flow.PerKey.Rate = defaultRate
	}
	if flow.PerKey.Concurrency == 0 && !flow.Ordered {
		flow.PerKey.Concurrency = defaultConcurrency
	}
	o.Flow = &flow
	return o
}
