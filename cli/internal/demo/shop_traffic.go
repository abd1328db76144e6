package demo

import (
	"fmt"
	"math"
	"math/rand/v2"
	"time"
)

const (
	firstOrder   = 48_200
	shippedShare = 0.25 // of the orders

	// A big seller imports its products again and again. The first import is large, and began before the start.
	bigSeller      = "megastore"
	importEvery    = time.Hour
	importSize     = 4 * sellerRate
	firstImport    = 30 * sellerRate
	firstImportAge = 10 * time.Minute

	campaignEvery = 20 * time.Minute
	campaignSlots = 4

	rareCurrency = "ISK"
)

var sellers = []string{"little-lamps", "north-wool", "paper-and-ink"}

var customers = []string{"acme", "birch-cafe", "contoso", "delta-bikes", "evergreen", "fjord-books", "globex", "hooli"}

// statementTimes are what the customers have chosen, in turn. Some are frequent, so that a visitor sees them fire.
var statementTimes = []string{"* * * * *", "0 8 * * 1", "*/5 * * * *", "30 6 1 * *"}

// ordersPerMinute rises and falls a few times an hour.
func ordersPerMinute(at time.Time) float64 {
	return 17 + 4*math.Cos(2*math.Pi*float64(at.UnixNano())/float64(23*time.Minute))
}

func untilNextOrder(now time.Time) time.Duration {
	return time.Duration((0.2 + 1.6*rand.Float64()) * float64(time.Minute) / ordersPerMinute(now))
}

// orderEvents returns the events of one order.
func orderEvents(number int, now time.Time) []any {
	customer := oneOf(customers...)
	events := []any{
		orderPlaced{number, customer, []item{{anySKU(), 1}, {anySKU(), 1 + rand.IntN(4)}}},
		paid(number, customer),
		productChanged{oneOf(sellers...), anySKU()},
	}
	if rand.Float64() < shippedShare {
		events = append(events, orderShipped{number, customer, now.Add(reviewDelay).Truncate(time.Second)})
	}
	return events
}

func importEvents(products int) []any {
	events := make([]any, products)
	for i := range events {
		events[i] = productChanged{bigSeller, anySKU()}
	}
	return events
}

func campaignEvents() (events []any) {
	for range 50 + rand.IntN(100) {
		events = append(events, offerMade{oneOf(customers...)})
	}
	return events
}

// firstEvents returns what the shop owes at its start, besides an import. Only these events have deliveries that
// fail for good.
func firstEvents(now time.Time) []any {
	var events []any
	reviews := int(ordersPerMinute(now) * shippedShare * reviewDelay.Minutes())
	for i := range reviews {
		due := now.Add(reviewDelay * time.Duration(i) / time.Duration(reviews))
		events = append(events, orderShipped{firstOrder - 1000 + i, oneOf(customers...), due.Truncate(time.Second)})
	}
	for i, customer := range customers[1:] {
		refused := paid(firstOrder-20+i, customer)
		refused.VATNumber = fmt.Sprint("DE", 811_000_000+rand.IntN(1_000_000))
		events = append(events, refused)
	}
	blocking := paid(firstOrder-10, customers[0])
	blocking.Currency = rareCurrency
	events = append(events, blocking)
	for number := firstOrder - 9; number < firstOrder; number++ {
		events = append(events, paid(number, customers[0]))
	}
	return events
}

func paid(number int, customer string) orderPaid {
	return orderPaid{Order: number, Customer: customer, AmountCents: 500 + rand.IntN(20_000), Currency: "EUR"}
}

func anySKU() string { return fmt.Sprintf("SKU-%04d", rand.IntN(10_000)) }

func oneOf(values ...string) string { return values[rand.IntN(len(values))] }
