package wire

import (
	"fmt"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/internal/test/mutate"
)

// checkError checks that an error is one line with these parts and without a password.
func checkError(t *testing.T, err error, want ...string) {
	t.Helper()
	if err == nil {
		t.Fatalf("no error, want one with %q", want)
	}
	for _, part := range want {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("error %q\nwant %q in it", err, part)
		}
	}
	if strings.Contains(err.Error(), "secret") || numericPassword.MatchString(err.Error()) || strings.ContainsAny(err.Error(), "\n\t") {
		t.Errorf("the error has a password or more than one line: %q", err)
	}
}

// numericPassword matches only the whole number, because a random port or folder can contain the same digits.
var numericPassword = regexp.MustCompile(`\b1234\b`)

func TestWrongStoreURLs(t *testing.T) {
	t.Parallel()
	const encode = "percent-encode special characters"
	for url, want := range map[string]string{
		"oracle://ann:secret@db/app":                "unknown scheme oracle: use postgres://user:password@host:5432/database, mysql://",
		"mysql://ann:1234/secret@127.0.0.1:1/app":   "percent-encoded",
		"mysql://ann:1234?secret@127.0.0.1:1/app":   "percent-encoded",
		"mysql://ann:secret#x@127.0.0.1:1/app":      "percent-encoded",
		"mysql:secret@127.0.0.1:1/app":              "cannot be parsed",
		"mysql://ann:secret@127.0.0.1:1":            "names no database",
		"ann:secret@tcp(127.0.0.1:1)":               "this is not a URL",
		"ann:secret@127.0.0.1:1/app":                "this is not a URL",
		"ann:secret@tcp(127.0.0.1:1)/app?timeout=x": "an option of the address",
		"psql 'postgres://ann:secret@db/app'":       "this is not a URL",
		"postgres://ann:[YOUR-PASSWORD]@db/app":     "use postgres://",
		"$DATABASE_URL":                             "use postgres://",
		"postgres://ann:secret@d\nb/app":            "cannot be parsed",
		"host=db;password=secret":                   "this is not a URL",
		"\xff:":                                     "this is not a URL",
		"postgres://db?pool_health_check_period=0":  "option pool_health_check_period: write a time above 0",
		"waybill.db":                                "this is not a URL",
		"secret:5432":                               "this is not a URL",
		"postgres://ann:secret/p@db/app":            encode,
		"postgres://ann:p@secret@db/app":            encode,
		"postgres://ann:1234/secret@db/app":         encode,
		"postgres://ann:1234?secret@db/app":         encode,
		"postgres://ann:secret#x@db/app":            encode,
		"postgres://ann:secret%zz@db/app":           encode,
		"postgres://ann:secret@db/app?sslmode=no":   "the URL cannot be used: ",
		"sqlite:":                                   "the URL names no file",
		"sqlite::memory:":                           "the URL names no file",
		"sqlite:waybill.db?mode=ro":                 "has no options",
		"sqlite:" + t.TempDir():                     "is a folder: name a file in it",
		"sqlite:" + filepath.Join(t.TempDir(), "a"): "run `bridge migrate` to create it",
		"sqlite:/no/such/folder/w.db":               "there is no folder /no/such/folder",
	} {
		_, _, err := OpenStore(t.Context(), StoreOptions{URL: url})
		checkError(t, err, want)
	}
}

func TestWrongQueueURLs(t *testing.T) {
	t.Parallel()
	for url, want := range map[string]string{
		"kafka://ann:secret@mq":                           "unknown scheme kafka: use redis://",
		"localhost":                                       "this is not a URL",
		"secret:6379":                                     "this is not a URL",
		"redis://:secret@mq:6379/zero":                    "",
		"amqp://ann:secret%zz@mq/app":                     "",
		"river+mysql://ann:secret@db/app":                 "unknown scheme river+mysql",
		"river+postgres://ann:secret/x@db/app":            "percent-encode",
		"river+postgres://ann:secret@db/app?sslmode=what": "the URL cannot be used",
		"river://ann:secret@db/app":                       "river: takes only ?schema=NAME",
		"river:?other=1":                                  "river: takes only ?schema=NAME",
		"river:":                                          "river: needs a store in PostgreSQL",
	} {
		_, _, err := OpenQueue(t.Context(), QueueOptions{URL: url, StoreURL: "sqlite:waybill.db"})
		checkError(t, err, want)
	}
}

func TestPoolConfig(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		options string
		conns   int
		want    int32
	}{
		{"", 0, minConns},
		{"", 54, 54},
		{"?pool_max_conns=80", 54, 80},
		{"?pool_max_conns=10", 54, 54}, // the process needs them
	} {
		config, err := poolConfig("postgres://db1:5432,db2:5432/app"+test.options, "bridge", test.conns)
		if err != nil {
			t.Fatal(err)
		}
		if config.MaxConns != test.want {
			t.Errorf("%q with %d connections: %d, want %d", test.options, test.conns, config.MaxConns, test.want)
		}
		if conn := config.ConnConfig; conn.ConnectTimeout != 5*time.Second || conn.RuntimeParams["application_name"] != "bridge" {
			t.Errorf("connect timeout %s, application name %q", conn.ConnectTimeout, conn.RuntimeParams["application_name"])
		}
	}
}

func TestHide(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ url, text, want string }{
		{"postgres://ann:topsecret@db/app", "login with topsecret failed\n\tat db", "login with [hidden] failed at db"},
		{"postgres://ann:p%40ss%2Fword@db/app", "p@ss/word p%40ss%2Fword", "[hidden] [hidden]"},
		{"postgres://db/app?password=topsecret", "topsecret", "[hidden]"},
		{"postgres://db/app", "nothing", "nothing"},
	} {
		if got := hide(test.url, test.text); got != test.want {
			t.Errorf("hide(%s, %q) = %q, want %q", test.url, test.text, got, test.want)
		}
	}
}

// The control is pgx, which reads the same text.
func TestKeywords(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"host=db dbname=shop",
		"  host = db1,db2 port=5433,5434\tuser=ann dbname='the shop' sslmode=disable ",
		`host=/run/postgresql password='a \'b\' \\ +&@/#%:' options='-c search_path=a,b'`,
		"host=::1 dbname=first dbname=second password=it's",
	} {
		want, err := pgx.ParseConfig(text)
		if err != nil {
			t.Fatal(err)
		}
		_, rawURL := splitScheme(text)
		config, err := poolConfig(rawURL, "bridge", 0)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		fields := func(c *pgx.ConnConfig) [5]string {
			return [5]string{place(c), c.User, c.Password, c.Database, c.RuntimeParams["options"]}
		}
		if got := fields(config.ConnConfig); got != fields(want) {
			t.Errorf("%s: got %q, want %q", text, got, fields(want))
		}
	}
	for text, want := range map[string]string{
		"host=db password=top secret dbname=shop": "this is not a URL",
		"host=db password='secret":                "this is not a URL",
		"DATABASE_URL=postgres://ann:secret@db":   "this is not a URL",
		"host=db password=secret sslmode=no":      "the URL cannot be used",
	} {
		_, _, err := OpenStore(t.Context(), StoreOptions{URL: text})
		checkError(t, err, want)
	}
}

func TestURLsOfOtherClients(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"postgresql+asyncpg://ann:pw@db/app?connect_timeout=1min&pool_max_conn_lifetime=1d",
		"jdbc:postgresql://db/app?user=ann&password=pw&connect_timeout=60&pool_max_conn_lifetime=P1D",
		"host=db user=ann password=pw dbname=app connect_timeout=60s pool_max_conn_lifetime='1 day'",
	} {
		_, url := splitScheme(text)
		config, err := poolConfig(url, "bridge", 0)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		c := config.ConnConfig
		if got := fmt.Sprintln(c.User, c.Password, c.Host, c.Database, c.ConnectTimeout); got != "ann pw db app 1m0s\n" || config.MaxConnLifetime != 24*time.Hour {
			t.Errorf("%s: %s, lifetime %s", text, got, config.MaxConnLifetime)
		}
	}
}

func TestAddressesOfMySQL(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		"mysql://ann:pw@db/app": true, "MariaDB://db/app": true, "mysql2://db/app": true, "mysql+pymysql://db/app": true,
		"jdbc:mysql://db/app": true, "ann:pw@tcp(db:3306)/app": true, "postgres:pw@unix(/run/my.sock)/app": true,
		"ann:pw@/app": true, "mysql://ann:pw@tcp(db:3306)/app": true,
		"postgres://ann:pw@/app?host=/run": false, "sqlite:a@/b.db": false, "host=db password=a@/b": false,
	} {
		if IsMySQL(text) != want {
			t.Errorf("IsMySQL(%q) = %t", text, !want)
		}
	}
}

func TestIgnored(t *testing.T) {
	t.Parallel()
	for url, want := range map[string]string{
		"amqp://mq?cacertfile=ca.pem":                 "use amqps://",
		"postgres://db?sslmode=disable&sslrootcert=a": "has no TLS",
		"postgres://db?sslmode=require&sslmode=allow": "several values",
		"mysql://db/app?ssl-mode=disabled&ssl-cert=a": "remove ssl-mode=DISABLED",
		"ann:secret@tcp(db)/app?tls=true&tls=false":   "several values",
		"ann:a?secret=1&secret=2@tcp(db)/app":         "",
		"redis://mq?db=1;pool_size=2":                 "not percent-encoded",
		"redis://ann:secret@a?addr=b:1&addr=c:1":      "",
		"amqps://mq?cacertfile=ca.pem":                "",
		"postgres://db?password=a;secret":             "",
	} {
		got := Ignored(url)
		if text := fmt.Sprint(got); len(got) != min(1, len(want)) || !strings.Contains(text, want) || strings.Contains(text, "secret") {
			t.Errorf("%s: %v, want %q", url, got, want)
		}
	}
}

// Keywords become a URL, and a quoted value arrives unchanged.
func FuzzKeywords(f *testing.F) {
	mutate.Fuzz(f, 2000, []string{`host=db port = 5432 password='a \' b' user=a\ b`, "Host=db;Port=1"}, func(t *testing.T, text string) {
		if converted, ok := keywordURL(text); ok {
			if _, err := url.Parse(converted); err != nil {
				t.Error(err)
			}
		}
		converted, _ := keywordURL("host=db password='" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(text) + "' user=a")
		if rest, password := CutOption(converted, "password"); password != text || rest != "postgres:///?host=db&user=a" {
			t.Errorf("the URL is %q with the password %q", rest, password)
		}
	})
}
