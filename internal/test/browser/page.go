package browser

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/poll"
)

// Page is a tab. A method that fails ends the test.
type Page struct {
	*Browser
	session string
}

// Options are how a user looks at a page.
type Options struct {
	Width    int // 1280 without it
	Height   int // 800 without it
	Dark     bool
	NoScript bool
}

// NewPage opens a tab.
func (b *Browser) NewPage(o Options) *Page {
	b.t.Helper()
	var target struct{ TargetID string }
	(&Page{b, ""}).call("Target.createTarget", values{"url": "about:blank"}, &target)
	var attached struct{ SessionID string }
	(&Page{b, ""}).call("Target.attachToTarget", values{"targetId": target.TargetID, "flatten": true}, &attached)
	p := &Page{b, attached.SessionID}
	p.call("Runtime.enable", nil, nil)
	p.call("Log.enable", nil, nil)
	p.Emulate(o)
	return p
}

// For makes failures end a subtest, until its end. Such subtests must not run in parallel.
func (p *Page) For(t testing.TB) *Page {
	parent := p.t
	p.t = t
	t.Cleanup(func() { p.t = parent })
	return p
}

// Emulate changes the options of a tab, without loading its page again.
func (p *Page) Emulate(o Options) {
	p.t.Helper()
	if o.Width == 0 {
		o.Width = 1280
	}
	if o.Height == 0 {
		o.Height = 800
	}
	scheme := "light"
	if o.Dark {
		scheme = "dark"
	}
	p.call("Emulation.setDeviceMetricsOverride", values{"width": o.Width, "height": o.Height, "deviceScaleFactor": 1, "mobile": false}, nil)
	p.call("Emulation.setEmulatedMedia", values{"features": []values{{"name": "prefers-color-scheme", "value": scheme}}}, nil)
	p.call("Emulation.setScriptExecutionDisabled", values{"value": o.NoScript}, nil)
}

func (p *Page) call(method string, params values, result any) {
	p.t.Helper()
	answer, err := p.Browser.call(p.session, method, params)
	if err == nil && result != nil {
		err = json.Unmarshal(answer, result)
	}
	if err != nil {
		p.t.Fatal(err)
	}
}

// Open opens an address, and waits until the page is complete.
func (p *Page) Open(url string) {
	p.t.Helper()
	var opened struct{ ErrorText string }
	if p.call("Page.navigate", values{"url": url}, &opened); opened.ErrorText != "" {
		p.t.Fatalf("open %s: %s", url, opened.ErrorText)
	}
	poll.Until(p.t, url+" to load", func() bool {
		return p.try(`location.href !== "about:blank" && document.readyState === "complete"`) == true
	})
}

// Eval returns the value of a JavaScript expression, as package json decodes it.
func (p *Page) Eval(expression string) any {
	p.t.Helper()
	value, err := p.eval(expression)
	if err != nil {
		p.t.Fatal(err)
	}
	return value
}

// try returns nil while another page loads.
func (p *Page) try(expression string) any {
	value, _ := p.eval(expression)
	return value
}

func (p *Page) eval(expression string) (any, error) {
	p.t.Helper()
	answer, err := p.Browser.call(p.session, "Runtime.evaluate", values{"expression": expression, "awaitPromise": true, "returnByValue": true})
	if err != nil {
		return nil, err
	}
	var got struct {
		Result           struct{ Value any }
		ExceptionDetails json.RawMessage
	}
	if err := json.Unmarshal(answer, &got); err != nil {
		return nil, err
	}
	if got.ExceptionDetails != nil {
		return nil, fmt.Errorf("JavaScript: %s", got.ExceptionDetails)
	}
	return got.Result.Value, nil
}

// WaitFor waits until the page shows a text.
func (p *Page) WaitFor(text string) {
	p.t.Helper()
	seen := ""
	defer func() {
		if !strings.Contains(seen, text) {
			p.t.Logf("the page shows:\n%s", seen)
		}
	}()
	poll.Until(p.t, fmt.Sprintf("the text %q", text), func() bool {
		seen, _ = p.try("document.title + '\\n' + document.body.innerText").(string)
		return strings.Contains(seen, text)
	})
}

// Click clicks on the link, button or field whose text or label begins with a text. It waits until the
// element can be seen, and nothing covers it.
func (p *Page) Click(text string) {
	p.t.Helper()
	p.click(text, fmt.Sprintf(`(e.innerText || e.ariaLabel || e.labels?.[0]?.innerText || "").trim().startsWith(%q)`, text))
}

// click clicks on the first element e that fulfils a JavaScript condition.
func (p *Page) click(text, condition string) {
	p.t.Helper()
	poll.Until(p.t, fmt.Sprintf("a link or button %q", text), func() bool {
		return p.try(fmt.Sprintf(`(() => {
			const found = [...document.querySelectorAll("a, button, input, select, summary")].find(e => %s);
			if (!found || document.readyState !== "complete") return false;
			found.scrollIntoView({block: "center"});
			const box = found.getClientRects()[0];
			if (!box || !found.contains(document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2))) return false;
			found.focus();
			found.click();
			return true;
		})()`, condition)) == true
	})
}

// Text returns what the page shows.
func (p *Page) Text() string { return p.Eval("document.body.innerText").(string) }

// leave does something that loads another page, and waits until that page is complete.
func (p *Page) leave(what string, do func()) {
	p.t.Helper()
	p.Eval("window.isOld = true")
	do()
	poll.Until(p.t, "the page after "+what, func() bool {
		return p.try(`!window.isOld && document.readyState === "complete"`) == true
	})
}

// Submit presses Enter in the field that has the focus, and waits for the next page.
func (p *Page) Submit() {
	p.t.Helper()
	p.leave("Enter", func() { p.Press("Enter") })
}

// Link is an element a.
type Link struct{ Text, URL string }

// Links returns the links in the element that a JavaScript expression returns.
func (p *Page) Links(element string) (links []Link) {
	p.t.Helper()
	text := p.Eval(`JSON.stringify([...(` + element + `).querySelectorAll("a[href]")].map(a =>
		({Text: a.textContent.trim(), URL: a.href})))`)
	if err := json.Unmarshal([]byte(text.(string)), &links); err != nil {
		p.t.Fatal(err)
	}
	return links
}

// Follow clicks on a link to another page, and waits until that page is complete.
func (p *Page) Follow(link Link) {
	p.t.Helper()
	isLink := fmt.Sprintf(`e.href === %q && e.textContent.trim() === %q`, link.URL, link.Text)
	p.leave(link.Text, func() { p.click(link.Text, isLink) })
}

// Type types a text into the field that has the focus.
func (p *Page) Type(text string) { p.call("Input.insertText", values{"text": text}, nil) }

// Press presses Tab or Enter.
func (p *Page) Press(key string) {
	p.t.Helper()
	code, text := 9, ""
	if key == "Enter" {
		code, text = 13, "\r"
	}
	p.call("Input.dispatchKeyEvent", values{"type": "keyDown", "key": key, "code": key, "windowsVirtualKeyCode": code, "text": text}, nil)
	p.call("Input.dispatchKeyEvent", values{"type": "keyUp", "key": key, "code": key, "windowsVirtualKeyCode": code}, nil)
}

// Screenshot returns the visible part of the page as WebP.
func (p *Page) Screenshot() []byte {
	p.t.Helper()
	var taken struct{ Data []byte }
	p.call("Page.captureScreenshot", values{"format": "webp", "quality": 60}, &taken)
	return taken.Data
}

//go:embed accessible.js
var accessible string

// Barriers returns what makes the page hard to use for some people: little contrast, missing names and
// landmarks, and content that is wider than the window.
func (p *Page) Barriers() (all []string) {
	p.t.Helper()
	for _, barrier := range p.Eval(accessible).([]any) {
		all = append(all, barrier.(string))
	}
	return all
}

// Faults returns what the browser complained about, such as scripts that failed or were refused.
func (b *Browser) Faults() []string { return b.faults }
