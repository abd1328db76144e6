package demo

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
)

// The events of the shop.
type (
	orderPlaced struct {
		Order    int    `json:"order"`
		Customer string `json:"customer"`
		Items    []item `json:"items"`
	}
	item struct {
		SKU      string `json:"sku"`
		Quantity int    `json:"quantity"`
	}
	orderPaid struct {
		Order       int    `json:"order"`
		Customer    string `json:"customer"`
		AmountCents int    `json:"amount_cents"`
		Currency    string `json:"currency"`
		VATNumber   string `json:"vat_number,omitempty"`
	}
	orderShipped struct {
		Order    int       `json:"order"`
		Customer string    `json:"customer"`
		ReviewAt time.Time `json:"review_at"`
	}
	productChanged struct {
		Seller string `json:"seller"`
		SKU    string `json:"sku"`
	}
	offerMade struct {
		Customer string `json:"customer"`
	}
	statementDue struct {
		Customer string `json:"customer"`
	}
	reportDue struct {
		Report string `json:"report"`
	}
)

// The receivers of the shop.
const (
	stockReserve   = "stock.reserve"   // always works
	ledgerPost     = "ledger.post"     // is ordered, and one key is blocked
	invoiceCreate  = "invoice.create"  // has failed deliveries
	mailReceipt    = "mail.receipt"    // often needs a retry
	mailReview     = "mail.review"     // is delayed
	mailStatement  = "mail.statement"  // gets the events of a schedule with keys, and shares a rate with mailReceipt
	partnerWebhook = "partner.webhook" // has a rate per key, and one key has a backlog
	campaignSend   = "campaign.send"   // gets bursts, for which its own worker is too small
	reportBuild    = "report.build"    // gets the events of schedules, and those that follow batches
)

const (
	busyShare   = 0.15 // of the attempts of mailReceipt and imageResize
	sellerRate  = 60   // runs of partnerWebhook per minute and key
	reviewDelay = 20 * time.Minute
	mailBusy    = "451 the mail server is busy, try again later"

	statementSchedule = "statements"
)

// usualRun has the average run time of each receiver that has a past.
var usualRun = map[string]time.Duration{
	stockReserve: 30 * time.Millisecond, ledgerPost: 60 * time.Millisecond, invoiceCreate: 400 * time.Millisecond,
	mailReceipt: 250 * time.Millisecond, mailReview: 250 * time.Millisecond, partnerWebhook: 700 * time.Millisecond,
	campaignSend: 600 * time.Millisecond,
}

func (s *shop) registry() *waybill.Registry {
	reg := waybill.NewRegistry("shop")
	waybill.Declare[orderPlaced](reg, "order.placed")
	waybill.Declare[orderPaid](reg, "order.paid")
	waybill.Declare[orderShipped](reg, "order.shipped")
	waybill.Declare[productChanged](reg, "product.changed")
	waybill.Declare[offerMade](reg, "offer.made")
	waybill.Declare[statementDue](reg, "statement.due")
	waybill.Declare[reportDue](reg, "report.due")

	waybill.On(reg, stockReserve, func(ctx context.Context, _ orderPlaced) error {
		return work(ctx, usualRun[stockReserve])
	})

	byCustomer := &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(e orderPaid) string { return e.Customer })}
	waybill.On(reg, ledgerPost, func(ctx context.Context, e orderPaid) error {
		if e.Currency == rareCurrency && s.isFirstRun(ledgerPost, e.Order) {
			return waybill.Permanent(errors.New("the ledger has no exchange rate for " + rareCurrency))
		}
		return work(ctx, usualRun[ledgerPost])
	}, waybill.Options{Flow: byCustomer})

	waybill.On(reg, invoiceCreate, func(ctx context.Context, e orderPaid) error {
		if e.VATNumber != "" && s.isFirstRun(invoiceCreate, e.Order) {
			return waybill.Permanent(errors.New("422 Unprocessable Entity: the tax service cannot check the VAT number"))
		}
		return work(ctx, usualRun[invoiceCreate])
	})

	mailServer := waybill.Flow{Limit: waybill.Limit{Rate: 10}, SharedRate: "mail-server"}
	waybill.On(reg, mailReceipt, func(ctx context.Context, _ orderPaid) error {
		if err := work(ctx, usualRun[mailReceipt]); err != nil || rand.Float64() >= busyShare {
			return err
		}
		return errors.New(oneOf(mailBusy, "read: connection reset by peer"))
	}, waybill.Options{Lane: "mail", Flow: &mailServer, Backoff: waybill.Backoff{Base: 20 * time.Second, Max: 40 * time.Second}})

	statements := mailServer
	statements.Key = waybill.KeyOf(func(e statementDue) string { return e.Customer })
	waybill.On(reg, mailStatement, func(ctx context.Context, _ statementDue) error {
		return work(ctx, usualRun[mailReceipt])
	}, waybill.Options{Lane: "mail", Flow: &statements})
	waybill.EveryKey(reg, statementSchedule, func(customer string, _ time.Time) (statementDue, error) {
		return statementDue{customer}, nil
	})

	later := func(_ context.Context, e orderShipped) ([]waybill.Target, error) {
		return []waybill.Target{{Name: e.Customer, DueAt: e.ReviewAt}}, nil
	}
	waybill.OnEach(reg, mailReview, later, func(ctx context.Context, _ orderShipped, _ string) error {
		return work(ctx, usualRun[mailReview])
	}, waybill.Options{Lane: "mail"})

	bySeller := &waybill.Flow{
		Key:    waybill.KeyOf(func(e productChanged) string { return e.Seller }),
		PerKey: waybill.Limit{Rate: sellerRate, Per: time.Minute},
	}
	waybill.On(reg, partnerWebhook, func(ctx context.Context, _ productChanged) error {
		return work(ctx, usualRun[partnerWebhook])
	}, waybill.Options{Lane: "partners", Flow: bySeller})

	waybill.On(reg, campaignSend, func(ctx context.Context, _ offerMade) error {
		return work(ctx, usualRun[campaignSend])
	}, waybill.Options{Lane: "campaigns"})

	waybill.On(reg, reportBuild, func(ctx context.Context, _ reportDue) error { return work(ctx, 2*time.Second) })
	waybill.Every(reg, "stock-report", "* * * * *", func(time.Time) reportDue { return reportDue{"stock"} })
	waybill.Every(reg, "sales-report", "0 6 * * 1-5", func(time.Time) reportDue { return reportDue{"sales"} })
	return reg
}

// isFirstRun makes a delivery fail only once, so that an operator's retry succeeds.
func (s *shop) isFirstRun(receiver string, order int) bool {
	type delivery struct {
		receiver string
		order    int
	}
	_, ranBefore := s.failed.LoadOrStore(delivery{receiver, order}, true)
	return !ranBefore
}

// about varies the usual time of a run. A few runs take much longer.
func about(usual time.Duration) time.Duration {
	return usual/2 + time.Duration(rand.ExpFloat64()*float64(usual/2))
}

func work(ctx context.Context, usual time.Duration) error {
	clock.Sleep(ctx, about(usual))
	return ctx.Err()
}
