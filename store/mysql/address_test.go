package mysql

import (
	"fmt"
	"strings"
	"testing"
)

func TestAddresses(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{
		"ann:p@/w:d@tcp(db:3307)/shop?parseTime=true":                                      "ann p@/w:d tcp db:3307 shop false",
		"ann@unix(/run/mysqld.sock)/shop":                                                  "ann  unix /run/mysqld.sock shop false",
		"ann:secret@/shop":                                                                 "ann secret tcp 127.0.0.1:3306 shop false",
		"mysql://ann:secret@tcp(db:3307)/shop":                                             "ann secret tcp db:3307 shop false",
		"mysql://ann:p%40%2Fw@db/shop":                                                     "ann p@/w tcp db:3306 shop true",
		"MariaDB://ann@[::1]:3307/shop?ssl-mode=disabled":                                  "ann  tcp [::1]:3307 shop false",
		"mysql://db/shop?user=ann&password=secret&tls=false":                               "ann secret tcp db:3306 shop false",
		"mysql://ann@/shop?socket=/run/mysqld.sock&loc=Europe/Berlin&charset=utf8mb4,utf8": "ann  unix /run/mysqld.sock shop true",
	} {
		config, err := configOf(address, Options{})
		if err != nil {
			t.Errorf("%s: %v", address, err)
			continue
		}
		got := fmt.Sprintf("%s %s %s %s %s %t", config.User, config.Passwd, config.Net, config.Addr, config.DBName, config.TLS != nil)
		if got != want {
			t.Errorf("%s: got %q, want %q", address, got, want)
		}
	}
}

func TestAWrongAddressHasARemedyAndNoPassword(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{
		"":                                  "names no database",
		"ann:secret@tcp(db)/":               "names no database",
		"mysql://ann:secret@db":             "names no database",
		"ann:secret@tcp(db)":                "cannot be parsed",
		"ann:secret/secret@tcp(db)":         "cannot be parsed",
		"ann:secret@db:3306/shop":           "cannot be parsed",
		"ann:secret/shop":                   "cannot be parsed",
		"postgres://ann:secret@db/shop":     "cannot be parsed",
		"mysql://ann:secret/secret@db/shop": "cannot be parsed",
		"mysql://ann:12/secret@db/shop":     "cannot be parsed",
		"mysql://ann:12#secret@db/shop":     "cannot be parsed",
		"mysql://ann:12?secret@db/shop":     "cannot be parsed",
		"mysql://ann:secret%zz@db/shop":     "cannot be parsed",

		"ann:secret@tcp(db)/shop?parseTime=maybe":                      "invalid bool value: maybe",
		"tcp(db)/shop?user=ann&password=secret":                        "a DSN has no option password",
		"ann:secret@tcp(db)/shop?strict=true":                          "strict mode has been removed",
		"mysql://ann:secret@db/shop?ssl-mode=on":                       "use DISABLED, PREFERRED",
		"mysql://ann:secret@db/shop?ssl-ca=/missing":                   "read ssl-ca",
		"mysql://ann:secret@db/shop?ssl-ca=ca.pem&ssl-mode=REQUIRED":   "ssl-ca has no effect",
		"mysql://ann:secret@db/shop?tls=skip-verify&ssl-mode=REQUIRED": "remove tls",
	} {
		_, err := configOf(address, Options{})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want an error with %q", address, err, want)
		}
	}
}
