package httpreceiver_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/worker/httpreceiver"
)

// These destinations work with curl, but not with the defaults of net/http.

func TestCharactersInTheURL(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		arrived := make(chan string, 1)
		host := strings.TrimPrefix(serve(t, func(_ http.ResponseWriter, r *http.Request) {
			_, password, _ := r.BasicAuth()
			arrived <- password + " " + r.RequestURI
		}), "http://")
		for url, want := range map[string]string{
			"u:p^w|{[ä@HOST/a":     "p^w|{[ä /a",
			"u:100%@HOST/100%":     "100% /100%25",
			"u:p%40w@w@HOST?a=b@c": "p@w@w /?a=b@c",
			"HOST/a%2Fb|c/ü":       " /a%2Fb%7Cc/%C3%BC",
			"HOST/a b[1]?x=a b|%":  " /a%20b[1]?x=a%20b|%",
		} {
			send, err := httpreceiver.New(httpreceiver.Config{URL: "http://" + strings.Replace(url, "HOST", host, 1), Client: client(t)})
			if err == nil {
				err = send(t.Context(), delivery())
			}
			if err != nil {
				t.Errorf("%s: %v", url, err)
			} else if got := <-arrived; got != want {
				t.Errorf("%s arrives as %q, want %q", url, got, want)
			}
		}
	})
}
