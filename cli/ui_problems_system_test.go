//go:build system || soak

package cli

import (
	"fmt"
	"html"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/waybill-go/waybill/internal/status/problem"
	"github.com/waybill-go/waybill/internal/test/browser"
	"github.com/waybill-go/waybill/internal/test/incidents"
	"github.com/waybill-go/waybill/internal/test/soak"
	"github.com/waybill-go/waybill/web"
)

// An operator opens the dashboard during each incident, follows all links and presses each remedy. The test is in
// this package, because the remedy of some problems is a command that the page shows.
func TestEachProblemInABrowser(t *testing.T) {
	t.Parallel()
	site := &site{}
	site.Server = httptest.NewServer(site)
	t.Cleanup(site.Close)
	page := browser.Start(t).NewPage(browser.Options{})
	visited := map[problem.Kind]bool{}
	for _, each := range incidents.All() {
		for i, setup := range each.Setups() {
			if each.Kind == "" || (i > 0 && !soak.Full) {
				continue
			}
			t.Run(each.Title()+"/"+setup.Title, func(t *testing.T) {
				v := &visit{shell: &shell{T: t, incident: each}, site: site, page: page.For(t)}
				defer v.page.Open(site.URL + blankPath) // the page must not refresh itself after its store is closed
				remedies := v.begin(setup)
				links := v.buttons
				if !visited[each.Kind] || soak.Full {
					visited[each.Kind] = true
					links = v.page.Links("document")
				}
				v.followLinks(links)
				for i, remedy := range remedies {
					if i > 0 {
						remedy = v.begin(setup)[i] // its address can contain the minute in which the incident began
					}
					v.press(remedy)
				}
				if len(remedies) == 0 {
					v.followText()
				}
			})
		}
	}
	for _, fault := range page.Faults() {
		t.Errorf("the browser complains: %s", fault)
	}
}

// site serves the dashboard of one shop after the other.
type site struct {
	*httptest.Server
	dashboard atomic.Pointer[http.Handler]
}

const blankPath = "/blank"

func (s *site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == blankPath {
		fmt.Fprint(w, `<!doctype html><link rel="icon" href="data:,">`)
		return
	}
	(*s.dashboard.Load()).ServeHTTP(w, r)
}

// visit is an operator with a browser and a terminal.
type visit struct {
	*shell
	site    *site
	page    *browser.Page
	buttons []browser.Link // of the problem
}

// begin opens the overview during a new incident, and returns the buttons that change something.
func (v *visit) begin(setup incidents.Setup) (remedies []browser.Link) {
	v.shop = v.incident.Begin(v.T, setup)
	v.newDashboard()
	v.page.Open(v.site.URL)
	fix := v.shop.Problem().Fix
	section := fmt.Sprintf(`[...document.querySelectorAll("main code")].find(code => code.textContent === %q)
		?.closest("section")`, fix)
	if v.page.Eval("Boolean("+section+")") != true {
		v.Fatalf("no section of the page has the command %s:\n%s", fix, v.page.Text())
	}
	v.buttons = v.page.Links(section)
	return slices.DeleteFunc(slices.Clone(v.buttons), onlyShows)
}

func onlyShows(button browser.Link) bool {
	return strings.HasPrefix(button.Text, "Show") || strings.HasPrefix(button.Text, "Size")
}

func (v *visit) newDashboard() {
	dashboard, err := web.New(web.Config{Store: v.shop.Operator, Who: owner, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		v.Fatal(err)
	}
	v.site.dashboard.Store(&dashboard)
}

var hrefs = regexp.MustCompile(`<a [^>]*?href="([^"]*)"`)

// followLinks loads links of the overview, and all links of the pages behind the problem's buttons.
func (v *visit) followLinks(links []browser.Link) {
	var addresses []string
	for _, link := range links {
		addresses = append(addresses, link.URL)
	}
	pages := v.load(addresses)
	var further []string
	for _, button := range v.buttons {
		_, content, _ := strings.Cut(pages[button.URL], "<main")
		base, _ := url.Parse(button.URL)
		isList := onlyShows(button) && path.Dir(base.Path) == "/"
		if isList && !strings.Contains(content, "<td") {
			v.Errorf("the button %q leads to an empty list: %s", button.Text, button.URL)
		}
		for _, found := range hrefs.FindAllStringSubmatch(content, -1) {
			link, err := base.Parse(html.UnescapeString(found[1]))
			if err != nil {
				v.Fatalf("%s has the link %q: %v", button.URL, found[1], err)
			}
			isDownload := strings.HasPrefix(link.String(), "data:image/svg+xml;") // the page itself contains it
			if _, loaded := pages[link.String()]; !loaded && !isDownload {
				further = append(further, link.String())
			}
		}
	}
	v.load(further)
	if v.Failed() {
		v.FailNow() // a click on a dead link would wait for minutes
	}
}

// load returns the pages by their addresses. Each must work, and have the element that its address names.
func (v *visit) load(addresses []string) map[string]string {
	slices.Sort(addresses)
	addresses = slices.Compact(addresses)
	bodies := make([]string, len(addresses))
	var loading sync.WaitGroup
	for i, address := range addresses {
		loading.Go(func() {
			if !strings.HasPrefix(address, v.site.URL+"/") {
				v.Errorf("a link leaves the dashboard: %s", address)
				return
			}
			response, err := v.site.Client().Get(address)
			if err != nil {
				v.Error(err)
				return
			}
			defer response.Body.Close()
			body, err := io.ReadAll(response.Body)
			bodies[i] = string(body)
			_, id, hasID := strings.Cut(address, "#")
			if err != nil || response.StatusCode != http.StatusOK || (hasID && !strings.Contains(bodies[i], `id="`+id+`"`)) {
				v.Errorf("the link %s leads nowhere: %s, %v", address, response.Status, err)
			}
		})
	}
	loading.Wait()
	pages := map[string]string{}
	for i, address := range addresses {
		pages[address] = bodies[i]
	}
	return pages
}

// press presses a button and confirms its question. That must end the problem.
func (v *visit) press(button browser.Link) {
	v.wantNoHelpFromWork()
	v.confirm(button, false)
	v.shop.Work()
	v.wantNoProblem("the button " + button.Text)
	v.wantAllWell()
}

// confirm follows a button, and confirms each of its steps, twice if it is asked to.
func (v *visit) confirm(button browser.Link, twice bool) {
	const form = `document.querySelector("main form[method=post]")`
	v.page.Follow(button)
	for range 1 + strings.Count(button.URL, "then") {
		if next := v.page.Links(`document.querySelector("main")`); len(next) > 0 && strings.HasPrefix(next[0].Text, "Continue") {
			v.page.Follow(next[0]) // this step has nothing to do
			continue
		}
		if v.page.Eval("Boolean("+form+")") != true {
			v.Fatalf("the button %q leads to no question:\n%s", button.Text, v.page.Text())
		}
		v.page.Click("Reason")
		v.page.Type("the cause is removed")
		if twice {
			v.page.Eval(`{
				const first = new XMLHttpRequest();
				first.open("POST", ` + form + `.action, false);
				first.send(new URLSearchParams(new FormData(` + form + `)));
			}`)
		}
		v.page.Submit()
	}
	if v.page.Eval(`location.pathname`) != "/" {
		v.Fatalf("the button %q does not lead back to the overview:\n%s", button.Text, v.page.Text())
	}
}

// followText does what the text of a problem without such a button says.
func (v *visit) followText() {
	isReadingFix := func(a incidents.Advice) bool {
		return a.Shows != "" && a.From == "" && begins(withoutNamespace(v.shop.Problem().Fix), a)
	}
	if i := slices.IndexFunc(v.incident.Advice, changesByStatus); i >= 0 && !slices.ContainsFunc(v.incident.Advice, isReadingFix) {
		v.change(withoutNamespace(v.shop.Problem().Fix), v.incident.Advice[i])
	} else {
		v.repair()
	}
	v.wantAllWell()
}

func (v *visit) wantAllWell() {
	v.newDashboard() // the old one keeps its pages for a moment
	want := "<title>OK"
	if v.incident.Leaves != "" && len(v.shop.Problems()) > 0 {
		want = "<title>1 problem"
	}
	overview := v.site.URL + "/"
	if page := v.load([]string{overview})[overview]; !strings.Contains(page, want) {
		v.Errorf("the overview lacks %q:\n%s", want, page)
	}
}
