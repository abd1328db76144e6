package cli

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/waybill-go/waybill/internal/test/poll"
)

// replace gives a path a new file, as editors and Kubernetes do.
func replace(t *testing.T, path string, text []byte) {
	t.Helper()
	if err := os.WriteFile(path+".new", text, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}

func TestDashboardUsesTheCurrentUsers(t *testing.T) {
	t.Parallel()
	b := setup(t, oneReceiver)
	hash, _ := bcrypt.GenerateFromPassword([]byte("sesame"), bcrypt.MinCost)
	users := b.file("users", "ann:read:"+string(hash))
	stderr, _ := b.start("ui", "--listen", "127.0.0.1:0", "--users", users)
	address := regexp.MustCompile(`http://\S+`)
	poll.Until(t, "the address", func() bool { return address.MatchString(stderr.String()) })
	onlyAdmits := func(want string) {
		t.Helper()
		for _, name := range []string{"ann", "bob"} {
			request, _ := http.NewRequest("GET", address.FindString(stderr.String())+"/api/deliveries", nil)
			request.SetBasicAuth(name, "sesame")
			response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
			if err != nil {
				t.Fatal(err)
			}
			response.Body.Close()
			if (response.StatusCode == http.StatusOK) != (name == want) {
				t.Errorf("%s gets %s, while the user is %s", name, response.Status, want)
			}
		}
	}
	onlyAdmits("ann")
	replace(t, users, []byte("bob:read:"+string(hash)))
	onlyAdmits("bob")
	replace(t, users, []byte("ann:read"))
	onlyAdmits("bob")
	if n := strings.Count(stderr.String(), "line 1"); n != 1 {
		t.Errorf("%d warnings of the wrong file, want 1: %s", n, stderr)
	}
}

// Each certificate is its own authority, and the collector accepts only its current one.
func TestCollectorUsesTheCurrentCertificates(t *testing.T) {
	certificateFile, keyFile := filepath.Join(t.TempDir(), "certificate"), filepath.Join(t.TempDir(), "key")
	var current atomic.Pointer[tls.Config]
	renew := func() {
		public, private, _ := ed25519.GenerateKey(nil)
		template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
		der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
		if err != nil {
			t.Fatal(err)
		}
		key, _ := x509.MarshalPKCS8PrivateKey(private)
		text, authorities := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), x509.NewCertPool()
		authorities.AppendCertsFromPEM(text)
		replace(t, certificateFile, text)
		replace(t, keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
		current.Store(&tls.Config{
			Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}},
			ClientAuth:   tls.RequireAndVerifyClientCert, ClientCAs: authorities,
		})
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close")
	}))
	server.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return current.Load(), nil }}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	renew()
	for name, value := range map[string]string{
		"ENDPOINT": server.URL, "CERTIFICATE": certificateFile, "CLIENT_CERTIFICATE": certificateFile, "CLIENT_KEY": keyFile,
	} {
		t.Setenv("OTEL_EXPORTER_OTLP_"+name, value)
	}
	c, err := collectorFromEnv()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Stop(t.Context())
	for renewals := range 3 {
		if err := c.UploadTraces(t.Context(), nil); err != nil {
			t.Fatalf("after %d renewals: %v", renewals, err)
		}
		renew()
	}
}
