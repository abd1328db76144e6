package post

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
)

// onTheWire returns the address and the bytes of a request. It uses no network.
func onTheWire(t *testing.T, config Config) (address, request string, err error) {
	var sent bytes.Buffer
	config.Transport = &transport{dial: func(_ context.Context, _, to string) (net.Conn, error) {
		address = to
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			_, _ = http.ReadRequest(bufio.NewReader(io.TeeReader(far, &sent)))
			io.WriteString(far, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
		}()
		return near, nil
	}}
	sender, err := New(config)
	if err != nil {
		return "", "", err
	}
	_, err = sender.Send(t.Context(), &waybill.Delivery{Event: &waybill.Event{Headers: map[string]string{"x-api-key": "other"}}})
	return address, sent.String(), err
}

func TestHeaderNamesKeepTheirSpelling(t *testing.T) {
	t.Parallel()
	_, request, err := onTheWire(t, Config{URL: "http://ann:secret@crm.example", Headers: map[string]string{
		"X-API-KEY": "a", "SOAPAction": "b", "content-type": "c", "user-agent": "d", "ACCEPT": "e", "authorization": "f",
		"host": "g", "accept-encoding": "h",
	}})
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{
		"X-API-KEY: a", "SOAPAction: b", "content-type: c", "user-agent: d", "ACCEPT: e", "authorization: f",
		"Host: g", "Accept-Encoding: h",
	} {
		name, _, _ := strings.Cut(strings.ToLower(line), " ")
		if !strings.Contains(request, "\n"+line+"\r") || strings.Count(strings.ToLower(request), "\n"+name) != 1 {
			t.Errorf("want only %q in\n%s", line, request)
		}
	}
}

func TestPastedURLWorksOrIsRefusedWithItsCause(t *testing.T) {
	t.Parallel()
	const plain = "crm.example:80 crm.example /hook"
	for url, want := range map[string]string{ // the address, the header Host and the path, or the error
		" http://crm.example/hook ":                   plain,
		"http://crm.example/hook\r\n":                 plain,
		"\ufeff\thttp://crm.example/hook\u00a0\u200b": plain,
		"HTTP://crm.example/hook":                     plain,
		"http://crm.example/hook#100% zq7":            plain,
		"http://ann:zq7 !$^é@\\@crm.example/hook":     plain,
		"http://crm.example/a b/ü?n=a b&ü=%C3%BC|":    "crm.example:80 crm.example /a%20b/%C3%BC?n=a%20b&%C3%BC=%C3%BC|",
		"http://crm.example:81/ann@b.example":         "crm.example:81 crm.example:81 /ann@b.example",
		"http://localhost:81?to=ann@b.example":        "localhost:81 localhost:81 /?to=ann@b.example",
		"http://bücher.example":                       "xn--bcher-kva.example:80 xn--bcher-kva.example /",
		"http://BÜCHER.example":                       "xn--bcher-kva.example:80 xn--bcher-kva.example /",

		" \n":                               "url is empty",
		"crm.example/zq7":                   "does not begin with http:// or https://",
		"crm.example:8080/zq7":              "does not begin with http:// or https://",
		"127.0.0.1:8080/zq7":                "does not begin with http:// or https://",
		"<http://crm.example/zq7>":          "does not begin with http:// or https://",
		"http:/crm.example/zq7":             "url has no host",
		"http://https://crm.example/zq7":    "url has http:// or https:// twice",
		"http://crm.example/zq7\nzq7":       "url has a line break",
		"http://crm .example/zq7":           "url is not valid",
		"http://ann:zq7#zq7@crm.example":    "%23",
		"http://zq7:123/zq7@crm.example":    "%2F",
		"http://zq7:?zq7@crm.example":       "%3F",
		"http://ann:p@zq7#zq7@crm.example/": "%23",
	} {
		address, request, err := onTheWire(t, Config{URL: url, Outside: true})
		if err != nil {
			if !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "zq7") {
				t.Errorf("%q: got %v, want %q", url, err, want)
			}
			continue
		}
		r, _ := http.ReadRequest(bufio.NewReader(strings.NewReader(request)))
		if got := address + " " + r.Host + " " + r.RequestURI; got != want {
			t.Errorf("%q: got %q, want %q", url, got, want)
		}
	}
}

func TestPastedSecretWorksOrIsRefusedWithItsCause(t *testing.T) {
	t.Parallel()
	key := bytes.Repeat([]byte{0xfb, 0xff}, 16)
	padded := base64.StdEncoding.EncodeToString(key)
	for secrets, want := range map[string]string{ // commas separate the secrets
		" whsec_" + padded + "\n":                            "",
		"\ufeffwhsec_" + padded + "\u200b":                   "",
		"whsec_" + padded[:43]:                               "",
		"whsec_" + base64.URLEncoding.EncodeToString(key):    "",
		"whsec_" + base64.RawURLEncoding.EncodeToString(key): "",
		"whsec_" + padded + ",":                              "",
		" ,whsec_" + padded:                                  "",

		"":                     "secret 1 is empty",
		" ,\n":                 "secret 1 is empty",
		",whsec_":              "secret 2 is empty",
		padded:                 "secret 1 does not begin with whsec_",
		"whsec_" + padded[:42]: "secret 1 is not valid base64",
	} {
		sender, err := New(Config{URL: "http://crm.example", Sign: strings.Split(secrets, ",")})
		switch {
		case err != nil && (want == "" || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), padded[:8])):
			t.Errorf("%q: got %v, want %q", secrets, err, want)
		case err == nil && (want != "" || len(sender.keys) != 1 || !bytes.Equal(sender.keys[0], key)):
			t.Errorf("%q: got the keys %x, want %q", secrets, sender.keys, want)
		case err == nil && len(sender.excerpt(secrets, false)) > 30:
			t.Errorf("%q: an answer could show it as %q", secrets, sender.excerpt(secrets, false))
		}
	}
}
