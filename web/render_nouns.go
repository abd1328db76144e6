package web

import (
	"context"

	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/ops"
)

// The navigation of every page has to know whether the store only has tasks, but most pages don't read the status. So the
// dashboard remembers the nouns of the last overview.

func (d *dashboard) rememberNouns(report *ops.Report) {
	var keys []string
	for _, receiver := range report.Receivers {
		keys = append(keys, receiver.Key)
	}
	d.nouns.Store(new(phrase.For(keys...)))
}

// learnNouns reads the overview before the dashboard's first page. It only tries once, so that a status that can't be read
// doesn't delay the other pages.
func (d *dashboard) learnNouns(ctx context.Context) {
	if d.nouns.CompareAndSwap(nil, new(phrase.Nouns)) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		_, _ = d.readOverview(ctx, d.Store) // the overview's own page reports an error
	}
}

// nounsFor returns the nouns of a receiver. For "", it returns those of the whole store.
func (d *dashboard) nounsFor(receiver string) phrase.Nouns {
	ofStore := d.nouns.Load()
	if receiver == "" && ofStore != nil {
		return *ofStore
	}
	return phrase.For(receiver)
}

// nounsOf returns the nouns for a page with some data.
func (r *request) nounsOf(data any) phrase.Nouns {
	if page, ok := data.(interface{ subject() string }); ok {
		return r.nounsFor(page.subject())
	}
	return r.nounsFor(r.FormValue("receiver"))
}

func (p *receiverPage) subject() string   { return p.Key }
func (p *deliveriesPage) subject() string { return p.receiver }
func (d *deliveryData) subject() string   { return d.Receiver }
