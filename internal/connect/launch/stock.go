package launch

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/base/recorded"
	"github.com/waybill-go/waybill/internal/engine/deputy"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/text/quiet"
	"github.com/waybill-go/waybill/relay"
	"github.com/waybill-go/waybill/store"
)

// Stock runs relays for a service without having its code. It fills the store's registry from what the service's workers
// have recorded, and runs ordinary relays on that. When a deploy changes the receivers, it replaces the relays, which takes
// milliseconds and is as safe as a restart. Package deputy has the workers' part.
type Stock struct {
	Store  store.Store // its registry only has the name of the service
	Logger *slog.Logger
	Lanes  []string // nil means all

	loaded string          // describes the receivers in the registry
	warned map[string]bool // by receiver or lane
}

// followEvery is how old the records may get while no relay's poll confirms them.
const followEvery = 2 * time.Second

// Load fills the registry, and returns the lanes that need a relay. It refuses lanes that it could never serve.
func (s *Stock) Load(ctx context.Context) ([]string, error) {
	db, service := s.Store.Tables(), s.Store.Info().Registry.Service()
	records, err := owners.Of(db).Current(ctx, db, 0)
	if err != nil {
		return nil, err
	}
	reg, known := records.Registry(service), map[string]bool{}
	for _, receiver := range reg.Receivers("") {
		known[receiver.Lane] = true
	}
	for _, receiver := range records.WithoutSettings(service) {
		known[receiver.Lane] = true
	}
	if err := reg.Err(); err != nil {
		return nil, input.Errorf("the records of %s aren't valid for this release of the relay: %v", service, err)
	}
	if len(known) == 0 {
		return nil, input.Errorf("the service %s hasn't recorded any receivers: start one of its workers first, or correct --service", service)
	}
	for _, lane := range s.Lanes {
		switch options := reg.Lanes()[lane]; {
		case !known[lane]:
			return nil, input.Errorf("the service %s hasn't recorded the lane %q: start one of its workers first, or use one of %s",
				service, lane, strings.Join(slices.Sorted(maps.Keys(known)), ", "))
		case options.InRelay || options.External:
			return nil, input.Errorf("the lane %s needs a relay with the code of %s: run it in that program", lane, service)
		}
	}
	s.warned = map[string]bool{}
	s.warn(records, reg)
	return s.replace(reg), nil
}

func (s *Stock) wants(lane string) bool { return s.Lanes == nil || slices.Contains(s.Lanes, lane) }

// replace must not be called while relays are running.
func (s *Stock) replace(next *waybill.Registry) []string {
	s.loaded = describe(next)
	recorded.Replace(s.Store.Info().Registry, next)
	return s.Relayed()
}

// Relayed returns the lanes that have a relay at the moment.
func (s *Stock) Relayed() (lanes []string) {
	reg := s.Store.Info().Registry
	for lane, options := range reg.Lanes() {
		if s.wants(lane) && !options.InRelay && !options.External && len(reg.Receivers(lane)) > 0 {
			lanes = append(lanes, lane)
		}
	}
	slices.Sort(lanes)
	return lanes
}

func describe(reg *waybill.Registry) (text string) {
	lanes := reg.Lanes()
	for _, receiver := range reg.Receivers("") {
		text += owners.Encode(owners.SettingsOf(receiver, lanes[receiver.Lane]))
	}
	return text
}

// warn says once what the relays leave out.
func (s *Stock) warn(records *owners.Records, reg *waybill.Registry) {
	once := func(lane, receiver, message string) {
		if s.wants(lane) && !s.warned[receiver] {
			s.warned[receiver] = true
			s.Logger.Warn(message, "receiver", receiver, "lane", lane)
		}
	}
	for _, receiver := range records.WithoutSettings(reg.Service()) {
		once(receiver.Lane, receiver.Name, "only release 0.15.0 has recorded this receiver, so this relay claims nothing for it: upgrade its workers")
	}
	for _, receiver := range reg.Receivers("") {
		if reg.Lanes()[receiver.Lane].InRelay {
			once(receiver.Lane, receiver.Key, "this receiver runs in its relay, so it needs a relay with its code")
		}
	}
}

// Run follows Load. It runs relays with the queue and the settings until ctx ends.
func (s *Stock) Run(ctx context.Context, p Process, settings relay.Config) error {
	for lanes := s.Relayed(); ctx.Err() == nil; {
		p.Relayed, p.Queued = lanes, lanes
		relays, err := p.NewRelays(settings)
		if err != nil {
			return err
		}
		var next *waybill.Registry
		running, stop := context.WithCancel(ctx)
		err = relays.Run(running, func(ctx context.Context) error {
			defer stop()
			next = s.awaitChange(ctx)
			return nil
		}, func(ctx context.Context) error {
			deputy.Call(ctx, s.Store, lanes)
			return nil
		})
		if stop(); err != nil || next == nil {
			return err
		}
		lanes = s.replace(next)
		s.Logger.Info("the recorded receivers have changed", "lanes", lanes)
	}
	return nil
}

// awaitChange returns nil if ctx ends first.
func (s *Stock) awaitChange(ctx context.Context) *waybill.Registry {
	db, changed, log := s.Store.Tables(), clock.NewSignal(), quiet.Logger(s.Logger)
	defer owners.Of(db).Watch(changed)()
	for compared := new(owners.Records); ctx.Err() == nil; changed.Wait(ctx, followEvery) {
		records, err := owners.Of(db).Current(ctx, db, followEvery)
		if err == nil && records != compared {
			next := records.Registry(s.Store.Info().Registry.Service())
			s.warn(records, next)
			if err = next.Err(); err == nil && describe(next) != s.loaded {
				return next
			}
			compared = records
		}
		if err != nil && ctx.Err() == nil {
			log.Warn("could not read the recorded receivers, so the relays keep those they have", "error", err)
		}
	}
	return nil
}
