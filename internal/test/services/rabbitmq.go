package services

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

var rabbitmqOnce sync.Once

// RabbitMQ creates a virtual host for this test and returns its URL. At the end of the test
// it deletes the virtual host and closes its connections.
//
// It uses the server's management plugin, because rabbitmqctl takes 3 s for each call. The
// plugin must listen on the port of the URL + 10000, or at WAYBILL_TEST_AMQP_API.
func RabbitMQ(t testing.TB) string {
	t.Helper()
	own, err := url.Parse(env(t, "WAYBILL_TEST_AMQP"))
	if err != nil || (own.Scheme != "amqp" && own.Scheme != "amqps") {
		t.Fatal("WAYBILL_TEST_AMQP is not an amqp:// URL")
	}
	api, err := newManagement(own)
	if err != nil {
		t.Fatal(err)
	}
	rabbitmqOnce.Do(func() { api.deleteAbandoned(prefix) })

	name := fresh()
	if err := api.do(http.MethodPut, "/api/vhosts/"+name, "{}", nil); err != nil {
		t.Fatalf("create virtual host %s: %v", name, err)
	}
	t.Cleanup(func() {
		if err := api.do(http.MethodDelete, "/api/vhosts/"+name, "", nil); err != nil {
			t.Errorf("delete virtual host %s: %v", name, err)
		}
	})
	everything := `{"configure":".*","write":".*","read":".*"}`
	if err := api.do(http.MethodPut, "/api/permissions/"+name+"/"+url.PathEscape(api.user), everything, nil); err != nil {
		t.Fatalf("allow access to virtual host %s: %v", name, err)
	}
	own.Path = "/" + name
	return own.String()
}

// Broker changes a virtual host that [RabbitMQ] has created.
type Broker struct {
	t     testing.TB
	url   *url.URL
	api   *management
	vhost string
}

// BrokerOf returns the broker for a URL that [RabbitMQ] has returned.
func BrokerOf(t testing.TB, amqpURL string) *Broker {
	t.Helper()
	u, err := url.Parse(amqpURL)
	if err != nil {
		t.Fatal(err)
	}
	api, err := newManagement(u)
	if err != nil {
		t.Fatal(err)
	}
	return &Broker{t: t, url: u, api: api, vhost: strings.TrimPrefix(u.Path, "/")}
}

// listing lets one test at a time list connections. The first request to a new server starts the plugin's cache, and a
// second request at that moment fails with status 500.
var listing sync.Mutex

// CloseConnections closes the connections with names that end in suffix, and returns their
// number. RabbitMQ may not list new connections yet.
func (b *Broker) CloseConnections(suffix string) int {
	b.t.Helper()
	listing.Lock()
	defer listing.Unlock()
	var list []struct {
		Name       string `json:"name"`
		Properties struct {
			Name string `json:"connection_name"`
		} `json:"client_properties"`
	}
	b.do(http.MethodGet, "/api/vhosts/"+b.vhost+"/connections", "", &list)
	n := 0
	for _, connection := range list {
		if strings.HasSuffix(connection.Properties.Name, suffix) &&
			b.api.do(http.MethodDelete, "/api/connections/"+url.PathEscape(connection.Name), "", nil) == nil { // else it is closed already
			n++
		}
	}
	return n
}

// Policy sets a policy for all queues. The definition is JSON.
func (b *Broker) Policy(definition string) {
	b.t.Helper()
	b.do(http.MethodPut, "/api/policies/"+b.vhost+"/all", `{"pattern":".*","definition":`+definition+`}`, nil)
}

// User creates a user for this test and returns its URL. The patterns select the queues that
// the user can configure, write and read.
func (b *Broker) User(configure, write, read string) string {
	b.t.Helper()
	name, password := fresh(), random(12)
	b.do(http.MethodPut, "/api/users/"+name, fmt.Sprintf(`{"password":%q,"tags":""}`, password), nil)
	b.t.Cleanup(func() { b.do(http.MethodDelete, "/api/users/"+name, "", nil) })
	b.do(http.MethodPut, "/api/permissions/"+b.vhost+"/"+name, fmt.Sprintf(`{"configure":%q,"write":%q,"read":%q}`, configure, write, read), nil)
	u := *b.url
	u.User = url.UserPassword(name, password)
	return u.String()
}

func (b *Broker) do(method, path, body string, out any) {
	b.t.Helper()
	if err := b.api.do(method, path, body, out); err != nil {
		b.t.Fatal(err)
	}
}

// management is the HTTP interface of the management plugin.
type management struct {
	base, user, password string
}

func newManagement(amqp *url.URL) (*management, error) {
	m := &management{base: strings.TrimSuffix(os.Getenv("WAYBILL_TEST_AMQP_API"), "/"), user: "guest", password: "guest"}
	if amqp.User != nil {
		m.user = amqp.User.Username()
		m.password, _ = amqp.User.Password()
	}
	if m.base == "" {
		port := 5672
		if p := amqp.Port(); p != "" {
			var err error
			if port, err = strconv.Atoi(p); err != nil {
				return nil, fmt.Errorf("port of WAYBILL_TEST_AMQP: %w", err)
			}
		}
		m.base = "http://" + net.JoinHostPort(amqp.Hostname(), strconv.Itoa(port+10000))
	}
	return m, nil
}

// do makes a request and decodes the answer into out. It closes the connection, because an
// idle one would look like a leaked goroutine.
func (m *management) do(method, path, body string, out any) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, m.base+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Close = true
	request.SetBasicAuth(m.user, m.password)
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return fmt.Errorf("%w (enable the management plugin, or set WAYBILL_TEST_AMQP_API to its URL)", err)
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode >= 300 {
		return fmt.Errorf("%s %s: %s: %s", method, path, response.Status, answer)
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(answer, out)
}

// deleteAbandoned deletes the virtual hosts of killed tests. Its errors do not matter,
// because another process may do the same.
func (m *management) deleteAbandoned(prefix string) {
	var hosts []struct {
		Name string `json:"name"`
	}
	if m.do(http.MethodGet, "/api/vhosts", "", &hosts) != nil {
		return
	}
	for _, host := range hosts {
		if abandoned(prefix, host.Name, time.Now()) {
			_ = m.do(http.MethodDelete, "/api/vhosts/"+host.Name, "", nil)
		}
	}
}
