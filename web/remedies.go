package web

import (
	"github.com/waybill-go/waybill/internal/advice/problem"
	"github.com/waybill-go/waybill/ops"
)

// Button leads to a page that helps.
type Button struct{ Text, Path string }

// remedies returns the buttons of a problem that a role may use. The table of package problem has them.
func remedies(p ops.Problem, role Role) (all []Button) {
	found := problem.Finding{
		Kind: problem.Kind(p.Kind), Receivers: []string{p.Receiver}, Lane: p.Lane, Since: p.Since,
		Deliveries: p.Deliveries, Delivery: p.Delivery, RetryNow: p.RetryNow,
	}
	audience := problem.Readers
	if role >= Operate {
		audience = problem.Operators
	}
	for _, button := range found.Buttons() {
		if button.For == problem.Everyone || button.For == audience {
			all = append(all, Button{Text: button.Text, Path: button.Path})
		}
	}
	return all
}
