package web

import (
	"context"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/ops"
)

var limitsSection = section{
	title: "Limits",
	pages: []view{{
		path: "/limits", name: "limits", answer: sharingPages(limits), back: withoutParameters,
		accepts: []parameter{receiverParam.orEmpty()},
	}},
	actions: []action{{
		name: "limit", do: setLimit, Title: "Set a limit", Button: "Set limit", Single: true, SetsValues: true,
		accepts: []parameter{
			receiverParam.once(),
			rateParam.option("Rate (such as 20/s or 100/m, or none for no limit)"),
			burstParam.option("Burst (how many deliveries may start at once)"),
			concurrencyParam.option("Concurrency (how many may be queued or running, or none for no limit)"),
			perKeyParam.option("Apply to each key separately"),
			targetParam.option("Apply only to this key"),
			resetParam.option("Reset to the declared values"),
		},
	}},
}

var (
	rateParam        = param("rate", func(text string) (*float64, error) { return parse.Limit(text, parse.Rate) })
	burstParam       = param("burst", func(text string) (*int, error) { return parse.Limit(text, parse.Int) })
	concurrencyParam = param("concurrency", burstParam.parse)
	perKeyParam      = param("per_key", parse.Bool)
	resetParam       = param("reset", parse.Bool)
)

// limitList is the page with the limits of one receiver, or of all that have some.
type limitList struct {
	At       time.Time            `json:"at"`
	Receiver string               `json:"receiver,omitempty"` // if the limits are only those of one
	Limits   []ops.LimitState     `json:"limits"`
	Shared   []console.SharedRate `json:"shared_rates,omitempty"` // absent if no rate is shared
}

func limits(r *request) (_ any, err error) {
	list := &limitList{Receiver: r.FormValue("receiver")}
	if list.Limits, err = ops.Limits(r.Context(), r.Store, list.Receiver); err != nil {
		return nil, err
	}
	if list.Shared, err = console.SharedRates(r.Context(), r.Store, list.Receiver); err != nil {
		return nil, err
	}
	list.At, err = r.Store.Now(r.Context())
	return list, err
}

func setLimit(ctx context.Context, r *request, a ops.Action) (c changeData, err error) {
	request := ops.LimitRequest{
		Receiver: r.FormValue("receiver"), PerKey: perKeyParam.of(r), Target: r.FormValue("target"),
		LimitValues: ops.LimitValues{Rate: rateParam.of(r), Burst: burstParam.of(r), Concurrency: concurrencyParam.of(r)},
		Reset:       resetParam.of(r),
	}
	noValues := !request.Reset && request.LimitValues == (ops.LimitValues{})
	if a.DryRun && !r.api && request.Receiver != "" && noValues { // the page asks for them
		all, err := ops.Limits(ctx, r.Store, request.Receiver)
		var parts []string
		for _, limit := range all {
			if limit.Target == "" || limit.Target == request.Target {
				parts = append(parts, limit.InForce.String()+" for "+limit.Subject())
			}
		}
		text := "the current limits of " + stored.ShownName(request.Receiver) + " are: "
		return changeData{Text: text + strings.Join(parts, "; ")}, err
	}
	change, err := ops.SetLimit(ctx, r.Config.Store, request, a)
	c.Text = strings.Join(append([]string{change.Text}, change.Warnings...), "; ")
	if change.Changed {
		c.Count = 1
	}
	return c, err
}
