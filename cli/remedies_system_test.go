//go:build system || soak

package cli

import (
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/status/command"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/test/browser"
	"github.com/waybill-go/waybill/internal/test/incidents"
	"github.com/waybill-go/waybill/ops"
)

// Each action that a problem offers is applied as a button, as a command and in Go, twice each, in a shop of its own.
func TestARemedyIsTheSameAsAButtonACommandAndInGo(t *testing.T) {
	t.Parallel()
	site := &site{}
	site.Server = httptest.NewServer(site)
	t.Cleanup(site.Close)
	page := browser.Start(t).NewPage(browser.Options{})
	ways := map[string]func(v *visit, button command.Button){
		"button": func(v *visit, button command.Button) {
			v.newDashboard()
			v.page.Open(site.URL)
			defer v.page.Open(site.URL + blankPath)
			links := v.page.Links("document")
			i := slices.IndexFunc(links, func(l browser.Link) bool { return l.URL == site.URL+"/"+button.Path })
			if i < 0 {
				v.Fatalf("the overview doesn't lead to %s: %v", button.Path, links)
			}
			v.confirm(links[i], true)
		},
		"command": func(v *visit, button command.Button) {
			v.paste(button.Steps.String(), incidents.Advice{})
			for _, args := range shellCommands(v.T, button.Steps.String()) {
				v.bridge(args[1:]...) // it may say that there is nothing left to do
			}
		},
		"Go": func(v *visit, button command.Button) {
			for i, step := range slices.Concat(button.Steps, button.Steps) {
				_, err := console.Apply(v.Context(), v.shop.Operator, step, ops.Action{By: "ann", Reason: "again"})
				if err != nil && i < len(button.Steps) {
					v.Fatal(err)
				}
			}
		},
	}
	for _, each := range incidents.All() {
		if each.Kind == "" || each.Stores()[0].New == nil { // those with their own server only advise SQL
			continue
		}
		t.Run(each.Title(), func(t *testing.T) {
			second := each.Begin(t, each.Setups()[0])
			untouched := second.Describe()
			for i, offered := range actionsOf(t, second) {
				results := map[string]string{}
				for name, apply := range ways {
					v := &visit{shell: &shell{T: t, incident: each, shop: each.Begin(t, each.Setups()[0])}, site: site, page: page.For(t)}
					button := actionsOf(t, v.shop)[i]
					before := v.shop.Describe()
					apply(v, button)
					if results[name] = v.shop.Describe(); results[name] == before {
						t.Errorf("%s: %q has changed nothing", name, button.Text)
					}
				}
				// A command that is typed twice is two requests, so the log can have it twice. A confirmation is only one.
				results["command"], results["Go"] = withoutRepeats(results["command"]), withoutRepeats(results["Go"])
				if results["button"] != results["command"] || results["Go"] != results["command"] {
					t.Errorf("%q differs:\nbutton\n%s\ncommand\n%s\nGo\n%s", offered.Text, results["button"], results["command"], results["Go"])
				}
			}
			if got := second.Describe(); got != untouched {
				t.Errorf("another store has changed from\n%s\nto\n%s", untouched, got)
			}
		})
	}
}

// actionsOf returns the buttons that change something. It checks that each action in the problem's command has one.
func actionsOf(t *testing.T, shop *incidents.Shop) (actions []command.Button) {
	report, err := ops.Status(t.Context(), shop.Operator, nil)
	if err != nil {
		t.Fatal(err)
	}
	kind := shop.Problem().Kind
	own := report.Problems[slices.IndexFunc(report.Problems, func(p ops.Problem) bool { return p.Kind == kind })]
	actions = slices.DeleteFunc(slices.Clone(console.Of(report).Buttons(own)), func(b command.Button) bool { return b.Steps == nil })
	fix := withoutNamespace(own.Fix)
	if isAction(fix) && !slices.ContainsFunc(actions, func(b command.Button) bool { return b.Steps.String() == fix }) {
		t.Errorf("no button does %s", fix)
	}
	return actions
}

var isAction = regexp.MustCompile(`^bridge (retry|cancel|replay|dismiss|pause|resume) `).MatchString

func withoutRepeats(text string) (distinct string) {
	for line := range strings.Lines(text) {
		if !strings.Contains(distinct, line) {
			distinct += line
		}
	}
	return distinct
}
