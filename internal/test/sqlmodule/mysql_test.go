//go:build system || soak

package sqlmodule_test

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pressly/goose/v3"

	"github.com/waybill-go/waybill/internal/connect/wire"
	"github.com/waybill-go/waybill/internal/test/loopback"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/mysql"
)

func TestTheMySQLPageShowsThePort(t *testing.T) {
	t.Parallel()
	// The first lines are the names of the programs and their comments.
	out, _ := exec.Command("sh", "-c", "diff -U1 mysqlshop/before/main.go mysqlshop/after/main.go | sed 1,6d").Output()
	diff := regexp.MustCompile(`(?m)^@@ .*$`).ReplaceAllString(string(out), "@@")
	if changed := len(regexp.MustCompile(`(?m)^[-+].`).FindAllString(diff, -1)); changed == 0 || changed > 15 {
		t.Errorf("%d lines are changed, want at most 15", changed)
	}
	if text, _ := section(t, "mysql.md", "From Asynq, with GORM"); !strings.Contains(text, "```diff\n"+diff+"```") {
		t.Errorf("docs/mysql.md lacks this diff:\n%s", diff)
	}
}

// The shop has only the grants of the page. It takes its orders while Redis is down.
func TestGORMShopOnMySQL(t *testing.T) {
	t.Parallel()
	database, redis, address := services.MySQL(t), services.OwnRedis(t), must(loopback.Reserve())
	services.MySQLExec(t, database, `CREATE TABLE stock (books INT UNSIGNED); INSERT INTO stock VALUES (2)`)
	config := services.MySQLConfig(t, database)
	_, grants := section(t, "mysql.md", "Grants")
	user := "'" + config.DBName + "'@'%'"
	services.MySQLExec(t, database, "CREATE USER "+user+" IDENTIFIED BY 'secret'; "+
		strings.NewReplacer("shop.*", config.DBName+".*", "'shop'@'%'", user).Replace(grants[0]))
	defer services.MySQLExec(t, database, "DROP USER "+user)
	config.User, config.Passwd, config.ParseTime = config.DBName, "secret", true

	program := filepath.Join(t.TempDir(), "shop")
	run(t, "go", "build", "-o", program, "./mysqlshop/after")
	cmd := exec.Command(program)
	cmd.Env = append(os.Environ(), "DATABASE_URL="+config.FormatDSN(), "REDIS_URL="+redis.URL, "LISTEN="+address)
	shop := must(process.Start(cmd))
	defer shop.Kill()
	await := func(what string, happened func() bool) {
		t.Helper()
		for deadline := time.Now().Add(2 * time.Minute); !happened(); time.Sleep(20 * time.Millisecond) {
			if time.Now().After(deadline) || !shop.Running() {
				t.Fatalf("waited in vain for %s:\n%s%s", what, shop.Output(), shop.Log())
			}
		}
	}
	await("the shop", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})

	redis.Kill()
	for i, want := range []int{http.StatusOK, http.StatusOK, http.StatusInternalServerError} {
		answer := must(http.PostForm("http://"+address, url.Values{"email": {fmt.Sprint("customer-", i+1)}}))
		answer.Body.Close()
		if answer.StatusCode != want {
			t.Fatalf("order %d has the status %d, want %d", i+1, answer.StatusCode, want)
		}
	}
	redis.Start()
	db := services.MySQLPool(t, database)
	await("the receipts", func() bool {
		var owed int
		return db.QueryRow(`SELECT count(*) FROM waybill_delivery`).Scan(&owed) == nil && owed == 0
	})
	receipts := regexp.MustCompile(`receipt for .*`).FindAllString(shop.Output(), -1)
	slices.Sort(receipts)
	if want := []string{"receipt for order 1 of customer-1", "receipt for order 2 of customer-2"}; !slices.Equal(receipts, want) {
		t.Errorf("got %q, want %q", receipts, want)
	}
}

func TestMigrationToolsOnMySQL(t *testing.T) {
	for name, migrate := range map[string]tool{
		"goose":       withGoose(goose.DialectMySQL, "-- +goose Up"),
		"sql-migrate": withSQLMigrate("mysql", "-- +migrate Up"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			options := wire.StoreOptions{URL: services.MySQL(t), Namespace: "shop"}
			script := must(mysql.Schema(mysql.Options{Namespace: options.Namespace}))
			if err := migrate(services.MySQLPool(t, options.URL, "parseTime=true"), script, script); err != nil {
				t.Fatal(err)
			}
			expectCurrent(t, options)
		})
	}
}
