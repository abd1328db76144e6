package subscription_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/incoming"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// shop has three services, each with one subscriber. The API also declares their three twins without Subscribe. It
// fires each event a second time for those, and so they see what the subscribers must see.
type shop struct {
	*testBundle
	random   *rand.Rand
	releases map[string][]store.Store // of each service, with versions 1 and 2 of the event
	twins    store.Store
	seen     map[string][]string // by receiver and key
	onKey    func()
}

type twinJob job

var shopFlows = map[string]*waybill.Flow{
	"ledger": {Ordered: true},
	"index":  {Ordered: true, Latest: true},
	"mail":   nil,
}

var shopServices = []string{"ledger", "index", "mail"}

func declareIn[T job | twinJob](s *shop, reg *waybill.Registry, name, service string, subscribe bool) {
	options := waybill.Options{Subscribe: subscribe}
	if f := shopFlows[service]; f != nil {
		options.Flow = new(*f)
		options.Flow.Key = waybill.KeyOf(func(j T) string {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.onKey()
			return job(j).key()
		})
	}
	waybill.On(reg, name, func(_ context.Context, j T) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		key := name + " " + job(j).key()
		s.seen[key] = append(s.seen[key], job(j).Name)
		return nil
	}, options)
}

func TestRandomDeploysChangeNothingForSubscribers(t *testing.T) {
	t.Parallel()
	for seed := range uint64(soak.Longer(1)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			onEachStore(t, func(b *testBundle) {
				s := newShop(b, seed)
				for n := range 150 {
					s.step(fmt.Sprintf("%c%d", 'a'+s.random.IntN(4), n))
				}
				s.compare()
			})
		})
	}
}

func newShop(b *testBundle, seed uint64) *shop {
	s := &shop{testBundle: b, random: rand.New(rand.NewPCG(seed, 44)), onKey: func() {}}
	s.releases, s.seen = map[string][]store.Store{}, map[string][]string{}
	twins := waybill.NewRegistry("shop")
	waybill.Declare[twinJob](twins, "twin")
	for _, service := range shopServices {
		declareIn[twinJob](s, twins, "twin."+service, service, false)
		for version := 1; version <= 2; version++ {
			reg := waybill.NewRegistry("shop")
			waybill.Declare[job](reg, "job", atVersion(version))
			declareIn[job](s, reg, service, service, true)
			s.releases[service] = append(s.releases[service], b.start(reg))
		}
	}
	s.twins = b.db.Open(twins)
	return s
}

// step lets one release of one service do something. So deploys and rollbacks come in any order.
func (s *shop) step(name string) {
	ctx := s.Context()
	service := shopServices[s.random.IntN(3)]
	release := s.releases[service][s.random.IntN(2)]
	event := raw("job", name)
	event.Version = 1 + s.random.IntN(2)
	switch s.random.IntN(10) {
	case 0, 1, 2:
		from := []store.Store{s.api, release}[s.random.IntN(2)]
		id := must(from.FireAll(ctx, event))(s.T)[0]
		twin := must(s.twins.FireAll(ctx, twinJob{name}))(s.T)[0]
		if s.random.IntN(4) == 0 {
			racing := planningAfterRead{s.api, sync.OnceFunc(func() { s.plan(release) })}
			_, _, err := ops.Cancel(ctx, racing, store.Filter{Events: []int64{id}, Receiver: service}, operator)
			must(0, err)(s.T)
			_, _, err = ops.Cancel(ctx, s.twins, store.Filter{Events: []int64{twin}, Receiver: "twin." + service}, operator)
			must(0, err)(s.T)
		}
	case 3, 4:
		s.db.Exec(fmt.Sprintf(`INSERT INTO #incoming (name, payload, version) VALUES ('job', '%s', %d)`,
			event.Payload, event.Version))
		poll.Until(s.T, "the row is fired", func() bool {
			s.fireRows(release)
			return must(incoming.TableOf(s.api).State(ctx))(s.T).Waiting == 0
		})
		must(s.twins.FireAll(ctx, twinJob{name}))(s.T)
	case 5: // a restart
		must(subscription.TableOf(release).Subscribe(ctx, service, true))(s.T)
	case 6: // a kill in the middle of a batch
		killed, kill := context.WithCancel(ctx)
		s.setOnKey(kill)
		_, _ = subscription.TableOf(release).Plan(killed, service)
		s.setOnKey(func() {})
		kill()
	case 7:
		if s.db.Pool != nil && s.random.IntN(3) == 0 {
			tx := s.begin(pgx.ReadCommitted)
			defer tx.Rollback(ctx)
			must(tx.Exec(ctx, "LOCK shop.flow_note IN SHARE MODE"))(s.T)
		}
		s.plan(release)
	default:
		s.db.Advance(time.Duration(s.random.IntN(90)) * time.Second)
		s.plan(release)
	}
}

func (s *shop) setOnKey(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.onKey = f
}

func (s *shop) compare() {
	s.db.Advance(time.Hour)
	for _, service := range shopServices {
		stop := s.run(s.releases[service][1], 10*time.Millisecond)
		poll.Until(s.T, service+" is done", func() bool {
			counts := must(s.api.Counts(s.Context()))(s.T)
			return !slices.ContainsFunc(counts, func(c store.Count) bool {
				return c.Receiver == service || c.Receiver == stored.PlaceholderReceiver(service)
			})
		})
		stop()
	}
	s.deliver(s.twins)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range []string{" a", " b", " c", " d"} {
		if len(s.seen["twin.ledger"+key]) == 0 {
			s.Fatalf("key%s has no events", key)
		}
		s.equal("ledger"+key, s.seen["ledger"+key], s.seen["twin.ledger"+key])
		s.equal("mail"+key, sorted(s.seen["mail"+key]), sorted(s.seen["twin.mail"+key]))
		index, twin := s.seen["index"+key], s.seen["twin.index"+key]
		s.equal("the last state of index"+key, index[len(index)-1:], twin[len(twin)-1:])
	}
}
