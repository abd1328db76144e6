//go:build system || soak

package mysql_test

import (
	"bytes"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/ready"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/mysql"
)

func TestRefusedSettings(t *testing.T) {
	t.Parallel()
	server := services.OwnMySQL(t, "--log-bin=binlog", "--binlog-format=MIXED")
	if _, err := migrate(t, server.URL); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ setting, wrong, right, want string }{
		{"binlog_format", "'STATEMENT'", "'MIXED'", "use ROW or MIXED"},
		{"read_only", "ON", "OFF", "connect to the primary"},
		{"max_allowed_packet", "65536", "16777216", "raise that to at least 1M"},
	} {
		services.MySQLExec(t, server.URL, "SET GLOBAL "+c.setting+" = "+c.wrong)
		wantError(t, tryOpen(t, server.URL), c.setting, c.want)
		_, err := migrate(t, server.URL)
		wantError(t, err, c.want)
		if c.setting == "read_only" {
			dashboard := open(t, server.URL, shopReceivers(), mysql.Options{AllowReadOnly: true})
			wantError(t, dashboard.Check(ready.As(t.Context(), ready.Relay)), c.want)
		}
		services.MySQLExec(t, server.URL, "SET GLOBAL "+c.setting+" = "+c.right)
	}

	services.MySQLExec(t, server.URL, `CREATE TABLE stock (id INT PRIMARY KEY)`)
	s := &shop{T: t, ctx: t.Context(), store: open(t, server.URL, shopReceivers()), pool: services.MySQLPool(t, server.URL)}
	tx := s.begin()
	s.fire(tx, deduped("a"))
	s.must(tx.Commit())
	s.ack(s.take(s.claim(1)), waybill.Succeeded)
	s.equal("attempts", s.count(`waybill_history`), 1)

	address, _ := url.Parse(server.URL)
	password, _ := address.User.Password()
	for wrong, want := range map[string]string{
		strings.Replace(server.URL, password, "x"+password, 1): "correct the user and password",
		server.URL + "_missing":                                "create the database",
		server.URL + "?sslmode=disable":                        "remove or correct that option",
	} {
		err := tryOpen(t, wrong)
		wantError(t, err, "connect to MySQL at "+server.Addr, want)
		s.equal("the error has the password", strings.Contains(fmt.Sprint(err), password), false)
	}
	server.Kill()
	wantError(t, tryOpen(t, server.URL), "start MySQL")
}

func TestAStoreOpensWhileABackupLocksTheTables(t *testing.T) {
	t.Parallel()
	url := services.MigratedMySQL(t, "waybill")
	backup, err := services.MySQLPool(t, url).Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer backup.Close()
	if _, err := backup.ExecContext(t.Context(), `LOCK TABLES waybill_key READ`); err != nil {
		t.Fatal(err)
	}
	open(t, url, shopReceivers())
}

func TestTLS(t *testing.T) {
	t.Parallel()
	ours, others := services.NewCertificates(t), services.NewCertificates(t)
	server := services.OwnMySQL(t, "--ssl-ca="+ours.Authority, "--ssl-cert="+ours.Certificate, "--ssl-key="+ours.Key)
	services.MigrateMySQL(t, server.URL, "waybill")
	services.MySQLExec(t, server.URL, `CREATE USER mutual@'127.0.0.1' REQUIRE X509; GRANT ALL ON waybill.* TO mutual@'127.0.0.1';
		SET GLOBAL require_secure_transport = ON`)
	byName := strings.Replace(server.URL, "127.0.0.1", "localhost", 1) // the certificate has only the address
	mutual := "mysql://mutual@" + server.Addr + "/waybill"
	for address, want := range map[string]string{
		server.URL:                        "",
		server.URL + "?ssl-mode=REQUIRED": "",
		server.URL + "?tls=skip-verify":   "",
		server.URL + "?ssl-mode=VERIFY_IDENTITY&ssl-ca=" + ours.Authority: "",
		byName + "?ssl-ca=" + ours.Authority:                              "",
		mutual + "?ssl-cert=" + ours.Certificate + "&ssl-key=" + ours.Key: "",

		server.URL + "?ssl-mode=DISABLED":                             "TLS",
		server.URL + "?tls=true":                                      "correct the certificate",
		server.URL + "?ssl-ca=" + others.Authority:                    "correct the certificate",
		byName + "?ssl-mode=VERIFY_IDENTITY&ssl-ca=" + ours.Authority: "correct the certificate",
		mutual: "Access denied",
	} {
		if err := tryOpen(t, address); (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", address, err, want)
		}
	}
}

func TestPayloadsUpToMaxAllowedPacket(t *testing.T) {
	t.Parallel()
	const limit = 4 << 20
	server := services.OwnMySQL(t, fmt.Sprint("--max-allowed-packet=", limit))
	services.MigrateMySQL(t, server.URL, "waybill")
	services.MySQLExec(t, server.URL, `CREATE TABLE stock (id INT PRIMARY KEY)`)
	quotes := func(size int) waybill.Event { // interpolation would double them
		return waybill.Event{Name: "order", Payload: []byte(`"` + strings.Repeat(`\"`, size/2-1) + `"`)}
	}
	for _, option := range []string{"interpolateParams=false", "interpolateParams=true", "maxAllowedPacket=0"} {
		s := &shop{T: t, ctx: t.Context(), store: open(t, server.URL, shopReceivers()), pool: services.MySQLPool(t, server.URL, option)}
		tx := s.begin()
		for _, size := range []int{limit - 100, limit, 5 * limit} {
			_, err := s.tryFire(tx, quotes(size))
			wantError(t, err, "max_allowed_packet is 4194304")
		}
		largest := quotes(limit - 4096)
		s.fire(tx, largest)
		s.must(tx.Commit())

		taken, err := s.store.Take(s.ctx, waybill.TakeRequest{Worker: "worker", Messages: s.claim(10)})
		s.must(err)
		s.equal("one delivery with the payload", len(taken) == 1 && bytes.Equal(taken[0].Event.Payload, largest.Payload), true)
	}
}
