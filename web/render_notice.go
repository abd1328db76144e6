package web

import (
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/url"
)

// notice is a redirect to a page that says what an action has done.
//
// The text travels in the address, because the next request can reach another process. But anyone can write an address, and
// a link must not be able to put "run this command" into Waybill's mouth. So the page only shows the text if the browser also
// has its digest in a cookie, which another site can't set.
type notice struct {
	path  string
	query url.Values
	text  string
}

const noticeCookie = "waybill_done"

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

func (n notice) redirect(w http.ResponseWriter) redirect {
	http.SetCookie(w, &http.Cookie{
		Name: noticeCookie, Value: digest(n.text), Path: "/", MaxAge: 60, HttpOnly: true, SameSite: http.SameSiteStrictMode,
	})
	n.query.Set("done", n.text)
	return redirect(n.path + "?" + n.query.Encode())
}

// done returns the text of the notice that has led to this page, or "".
func (r *request) done() string {
	if cookie, err := r.Cookie(noticeCookie); err == nil && cookie.Value == digest(r.FormValue("done")) {
		return r.FormValue("done")
	}
	return ""
}
