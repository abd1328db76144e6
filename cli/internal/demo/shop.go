package demo

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/clock"
)

const (
	shopKeep = 24 * time.Hour // of finished events, so that the file stops growing
	// maxOwed stops the traffic, because a forgotten pause would otherwise fill the disk.
	maxOwed = 20_000

	firstOrder    = 48_200
	campaignEvery = 150 // orders
	rareCurrency  = "ISK"
)

var customers = []string{"acme", "birch-cafe", "contoso", "delta-bikes", "evergreen", "fjord-books", "globex", "hooli"}

// The events of the shop.
type (
	orderPaid struct {
		Order     int    `json:"order"`
		Customer  string `json:"customer"`
		Currency  string `json:"currency"`
		VATNumber string `json:"vat_number,omitempty"`
	}
	offerMade struct {
		Customer string `json:"customer"`
	}
	reportDue struct{}
)

// RunShop runs a small shop with some problems until ctx ends, and then removes everything that it created.
// It uses only Opened and Logger of config, and its store is always a temporary file.
func RunShop(ctx context.Context, config Config) (err error) {
	d := &demo{Config: Config{Backend: Local, Opened: config.Opened}, namespace: "waybill"}
	d.Logger = cmp.Or(config.Logger, slog.New(slog.DiscardHandler))
	defer func() { err = errors.Join(err, d.removeAll(ctx)) }()
	if err := d.runShop(ctx); ctx.Err() == nil {
		return err
	}
	return nil // a stop is the normal end, even during startup
}

func (d *demo) runShop(ctx context.Context) error {
	if err := d.open(ctx, shopRegistry(), shopKeep); err != nil {
		return err
	}
	if _, err := d.store.FireAll(ctx, troubledOrders()...); err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return bridge.Run(ctx, d.store, d.queue, bridge.Options{Slots: slots, Logger: d.Logger}) })
	group.Go(func() error { return d.trade(ctx) })
	return group.Wait()
}

// shopRegistry has an ordered receiver with a blocked key, one with failed deliveries, one that often needs a retry, one
// that gets bursts, and one for a schedule.
func shopRegistry() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[orderPaid](reg, "order.paid")
	waybill.Declare[offerMade](reg, "offer.made")
	waybill.Declare[reportDue](reg, "report.due")

	// Each delivery fails only once, so that an operator's retry succeeds.
	var failed sync.Map
	failOnce := func(order int, text string) error {
		if _, ranBefore := failed.LoadOrStore(order, true); ranBefore {
			return nil
		}
		return waybill.Permanent(errors.New(text))
	}

	byCustomer := &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(e orderPaid) string { return e.Customer })}
	waybill.On(reg, "ledger.post", func(ctx context.Context, e orderPaid) error {
		if e.Currency == rareCurrency {
			return failOnce(e.Order, "the ledger has no exchange rate for "+rareCurrency)
		}
		return work(ctx, 60*time.Millisecond)
	}, waybill.Options{Flow: byCustomer})

	waybill.On(reg, "invoice.create", func(ctx context.Context, e orderPaid) error {
		if e.VATNumber != "" {
			return failOnce(e.Order, "422 Unprocessable Entity: the tax service cannot check the VAT number")
		}
		return work(ctx, 400*time.Millisecond)
	})

	waybill.On(reg, "mail.receipt", func(ctx context.Context, _ orderPaid) error {
		if rand.Float64() < 0.15 {
			return errors.New("451 the mail server is busy, try again later")
		}
		return work(ctx, 250*time.Millisecond)
	}, waybill.Options{Lane: "mail", Flow: &waybill.Flow{Limit: waybill.Limit{Rate: 10}}})

	waybill.On(reg, "campaign.send", func(ctx context.Context, _ offerMade) error {
		return work(ctx, 600*time.Millisecond)
	}, waybill.Options{Lane: "campaigns"})

	waybill.On(reg, "report.build", func(ctx context.Context, _ reportDue) error { return work(ctx, 2*time.Second) })
	waybill.Every(reg, "stock-report", "* * * * *", func(time.Time) reportDue { return reportDue{} })
	return reg
}

// work takes about the usual time. A few runs take much longer.
func work(ctx context.Context, usual time.Duration) error {
	clock.Sleep(ctx, usual/2+time.Duration(rand.ExpFloat64()*float64(usual/2)))
	return ctx.Err()
}

// troubledOrders returns the only orders whose deliveries fail for good, and those that wait behind one of them.
func troubledOrders() []any {
	events := []any{orderPaid{Order: firstOrder - 10, Customer: customers[0], Currency: rareCurrency}}
	for number := firstOrder - 9; number < firstOrder; number++ {
		events = append(events, orderPaid{Order: number, Customer: customers[0], Currency: "EUR"})
	}
	for i, customer := range customers[1:] {
		events = append(events, orderPaid{Order: firstOrder - 20 + i, Customer: customer, Currency: "EUR", VATNumber: "DE811000000"})
	}
	return events
}

// trade fires about one order a second, and now and then a campaign, until ctx ends.
func (d *demo) trade(ctx context.Context) error {
	anyCustomer := func() string { return customers[rand.IntN(len(customers))] }
	for n := 0; clock.Sleep(ctx, rand.N(2*time.Second)); n++ {
		owed, err := d.owed(ctx)
		if err != nil {
			return err
		}
		if owed >= maxOwed {
			continue
		}
		events := []any{orderPaid{Order: firstOrder + n, Customer: anyCustomer(), Currency: "EUR"}}
		if n%campaignEvery == 0 {
			for range 100 + rand.IntN(100) {
				events = append(events, offerMade{anyCustomer()})
			}
		}
		if _, err := d.store.FireAll(ctx, events...); err != nil {
			return err
		}
	}
	return nil
}
