//go:build system || soak

package web

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/browser"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/store"
)

// openSizing opens the page of a lane that has 20 slots.
func openSizing(t *testing.T, options browser.Options, query string) (tab *browser.Page, address string) {
	t.Helper()
	b := setupSizing(t)
	if err := b.store.Heartbeat(t.Context(), store.Process{ID: "host:1:aa", Kind: "worker", Lanes: []string{"mail"}, Slots: 20}); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(b.handler)
	t.Cleanup(server.Close)
	tab, address = browser.Start(t).NewPage(options), server.URL+"/sizing/mail"
	tab.Open(address + query)
	return tab, address
}

func TestSizingFollowsItsForm(t *testing.T) {
	t.Parallel()
	tab, _ := openSizing(t, browser.Options{}, "?backlog=100000&run=0.3s&workers=0&receiver_count=1")
	enter := func(selector, value string) {
		tab.Eval(fmt.Sprintf(`{ const input = document.querySelector(%q); input.value = %q;
			input.dispatchEvent(new Event("input", {bubbles: true})) }`, selector, value))
	}
	curve := func() any { return tab.Eval(`document.querySelector("#chart svg svg polyline").outerHTML`) }
	enter("#within", "1h")
	tab.WaitFor("Use 10 slots to finish within 1h.")
	before := curve()
	enter("#workers", "5")
	tab.WaitFor("With 5 slots, 100,000 deliveries finish in about 1h40m")
	if curve() == before {
		t.Error("the backlog's curve hasn't moved")
	}

	enter("#within", "soon")
	tab.WaitFor("within=soon")
	enter("#within", "1h30m")
	tab.WaitFor("to finish within 1h30m.")

	// The address alone brings the scenario back.
	const answer = `document.querySelector("#answer").innerText`
	want, address := tab.Eval(answer), tab.Eval("location.href").(string)
	other := tab.NewPage(browser.Options{})
	other.Open(address)
	if got := other.Eval(answer); got != want {
		t.Errorf("%s shows %q, want %q", address, got, want)
	}
	for _, fault := range tab.Faults() {
		if !strings.Contains(fault, "400") { // for the wrong input
			t.Errorf("the browser complains: %s", fault)
		}
	}
}

func TestSizingWithoutJavaScript(t *testing.T) {
	t.Parallel()
	tab, _ := openSizing(t, browser.Options{NoScript: true, Width: 400}, "")
	tab.Click("Growth")
	tab.WaitFor("Use 34 slots to keep up with 30 deliveries/s.")
	poll.Until(t, "the form below the answer", func() bool { return tab.Eval(`document.readyState`) == "complete" })
	tab.Eval(`{ const input = document.querySelector("#growth"); input.focus(); input.select() }`)
	tab.Type("5")
	tab.Submit()
	tab.WaitFor("Use 56 slots to keep up with 50 deliveries/s.")
	tab.WaitFor("56 slots (recommended)")
}

// The flag -screenshots also saves these pages.
func TestSizingChartsCanBeRead(t *testing.T) {
	t.Parallel()
	tab, address := openSizing(t, browser.Options{}, "")
	for name, query := range map[string]string{
		"today":  "question=today&arrivals=16",
		"burst":  "question=burst&backlog=50000&run=2s&workers=40",
		"outage": "question=outage&arrivals=20&run=500ms",
		"growth": "question=growth",
		"lease":  "backlog=28000&no_window=true&rate_limit=100",
	} {
		tab.Open(address + "?" + query)
		checkCharts(t, tab, name)
	}
}

// The lanes run in simulated time, so the browser gets a copy of their pages. The flag -screenshots also saves them,
// and -update writes the manual's picture.
func TestSizingAnswersCanBeRead(t *testing.T) {
	t.Parallel()
	tab, files := browser.Start(t).NewPage(browser.Options{}), setupSizing(t).handler
	for name := range sizedLanes {
		var page string
		bubble.Test(t, func(t *testing.T) { page = sizedLane(t, name).has("/sizing/mail") })
		mux := http.NewServeMux()
		mux.Handle("/static/", files)
		mux.HandleFunc("/sizing/mail", func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, strings.Replace(page, "data-refresh", "data-copy", 1))
		})
		server := httptest.NewServer(mux)
		t.Cleanup(server.Close)
		tab.Open(server.URL + "/sizing/mail")
		checkCharts(t, tab, name)
		if *update && name == "overloaded" {
			tab.Emulate(browser.Options{Height: 1040})
			tab.Eval(`document.querySelector(".installation b").textContent = "shop.db"`) // as in the other pictures
			save(t, "../docs/operate/dashboard-sizing-lane.webp", tab)
		}
	}
}

func checkCharts(t *testing.T, tab *browser.Page, name string) {
	t.Helper()
	for look, options := range map[string]browser.Options{
		"": {Height: 1300}, "-dark": {Height: 1300, Dark: true},
		"-phone": {Width: 400, Height: 2000}, "-phone-dark": {Width: 400, Height: 2000, Dark: true},
	} {
		tab.Emulate(options)
		faults := tab.Eval(`[...document.querySelectorAll(".plot > svg")].filter(svg => svg.checkVisibility()).flatMap(svg => {
			const frame = svg.getBoundingClientRect();
			const texts = [...svg.querySelectorAll("text")].map(text => [text.textContent, text.getBoundingClientRect()]);
			const meet = (a, b) => a !== b && a.left < b.right && b.left < a.right && a.top + 2 < b.bottom && b.top + 2 < a.bottom;
			return texts.filter(([, box]) => box.height < 11 || box.left < frame.left - 1 || box.right > frame.right + 1 ||
				texts.some(([, other]) => meet(box, other))).map(([text]) => text);
		})`).([]any)
		if len(faults) > 0 {
			t.Errorf("%s%s: these labels are tiny, cut off or overlap: %q", name, look, faults)
		}
		for _, barrier := range tab.Barriers() {
			t.Errorf("%s%s: %s", name, look, barrier)
		}
		if *screenshots != "" {
			save(t, filepath.Join(*screenshots, "sizing-"+name+look+".webp"), tab)
		}
	}
}
