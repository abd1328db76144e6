//go:build system || soak

package wire

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/postgres"
)

// The server needs a client certificate and a password. Both change, and so does its own authority.
func TestNewConnectionsUseTheCurrentCredentials(t *testing.T) {
	t.Parallel()
	ctx, server, folder := t.Context(), services.OwnPostgres(t), t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	admin, err := openPool(ctx, server.URL, "admin", 1)
	must(err)
	defer admin.Close()
	_, err = postgres.Migrate(ctx, admin)
	must(err)
	var data string
	must(admin.QueryRow(ctx, "SHOW data_directory").Scan(&data))
	server.Exec(`CREATE ROLE shop SUPERUSER LOGIN`, `ALTER SYSTEM SET ssl = on`, `ALTER SYSTEM SET ssl_ca_file = 'root.crt'`)
	must(os.WriteFile(filepath.Join(data, "pg_hba.conf"), []byte(
		"host all waybill 127.0.0.1/32 scram-sha-256\nhostssl all shop 127.0.0.1/32 scram-sha-256 clientcert=verify-ca\n"), 0o600))
	rotate := func(password string) {
		server.Exec(fmt.Sprintf(`ALTER ROLE shop PASSWORD '%s'`, password))
		must(os.WriteFile(filepath.Join(folder, "pgpass"), []byte("*:*:*:shop:"+password+"\n"), 0o600))
		certificates := services.NewCertificates(t)
		for name, from := range map[string]string{"root.crt": certificates.Authority, "server.crt": certificates.Certificate, "server.key": certificates.Key} {
			content, err := os.ReadFile(from)
			must(err)
			must(os.WriteFile(filepath.Join(folder, name), content, 0o600))
			server.WriteFile(filepath.Join(data, name), content)
		}
		server.Stop()
		server.Start()
	}
	rotate("first-secret")

	address := "postgres://shop@" + server.Addr + "/postgres?sslmode=verify-full&" + url.Values{
		"sslrootcert": {folder + "/root.crt"}, "sslcert": {folder + "/server.crt"}, "sslkey": {folder + "/server.key"}, "passfile": {folder + "/pgpass"},
	}.Encode()
	pool, err := openPool(ctx, address, "command", 1)
	must(err)
	defer pool.Close()
	st, err := postgres.NewFromURL(address, waybill.NewRegistry("shop"))
	must(err)
	defer st.Close()
	must(st.Check(ctx))

	for wrong, want := range map[string]string{
		"sslrootcert=" + url.QueryEscape(services.NewCertificates(t).Authority): "unknown authority",
		"sslmode=disable": "pg_hba.conf",
	} {
		name, _, _ := strings.Cut(wrong, "=")
		refused, err := openPool(ctx, regexp.MustCompile(name+"=[^&]*").ReplaceAllLiteralString(address, wrong), "command", 1)
		if err == nil {
			err = refused.Ping(ctx)
			refused.Close()
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with %s: %v, want %q", wrong, err, want)
		}
	}

	rotate("second-secret")
	poll.Until(t, "a login of the commands", func() bool { return pool.Ping(ctx) == nil })
	poll.Until(t, "a login of NewFromURL", func() bool { return st.Check(ctx) == nil })

	must(os.Remove(folder + "/server.key"))
	pool.Reset()
	if err := pool.Ping(ctx); err == nil || !strings.Contains(err.Error(), "server.key") || strings.Contains(err.Error(), "secret") {
		t.Errorf("without the key: %v, want the name of the file", err)
	}
}
