package mysql_test

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/mysql"
)

func migrate(t *testing.T, url string) (changed bool, err error) {
	return mysql.Migrate(t.Context(), url, mysql.Options{Configure: services.MySQLDialer(t), Logger: slog.New(slog.DiscardHandler)})
}

func tryOpen(t *testing.T, url string) error {
	st, err := mysql.Open(t.Context(), url, shopReceivers(), mysql.Options{Configure: services.MySQLDialer(t)})
	if err == nil {
		st.Close()
	}
	return err
}

func TestMigrateContinuesAfterACrash(t *testing.T) {
	t.Parallel()
	statements := schema.MySQL("waybill").Statements(0)
	statements = statements[:len(statements)-len(schema.MySQL("waybill").Statements(2))] // only those of the first step
	for _, done := range []int{0, 1, len(statements) / 2, len(statements) - 1} {
		bubble.Run(t, fmt.Sprint("after ", done, " statements"), func(t *testing.T) {
			url := services.MySQL(t)
			services.MySQLExec(t, url, strings.Join(append(statements[:done:done], "DO 0"), ";\n"))
			wantError(t, tryOpen(t, url), "there are no tables", "bridge migrate")
			lazy, err := mysql.New(url, shopReceivers(), mysql.Options{Configure: services.MySQLDialer(t)})
			if err != nil {
				t.Fatal(err)
			}
			defer lazy.Close()
			_, err = lazy.FireNow(t.Context(), order{})
			wantError(t, err, "there are no tables")

			for _, want := range []bool{true, false} {
				if changed, err := migrate(t, url); changed != want || err != nil {
					t.Fatalf("changed is %t, with the error %v", changed, err)
				}
			}
			if _, err := lazy.FireNow(t.Context(), order{}); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestMigrationsRunAtTheSameTime(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		url := services.MySQL(t)
		var migrations sync.WaitGroup
		for range 6 {
			migrations.Go(func() {
				_, err := migrate(t, url)
				if err := errors.Join(err, tryOpen(t, url)); err != nil {
					t.Error(err)
				}
			})
		}
		migrations.Wait()
	})
}

// A new delivery with the id of a settled one would have its history.
func TestMigrateRepairsACounter(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		s.fireNow(3, plain)
		s.ack(s.take(s.claim(3)), waybill.Succeeded)
		services.MySQLExec(s.T, s.url, `TRUNCATE waybill_delivery`)
		wantError(s.T, tryOpen(s.T, s.url), "the sequence of table delivery is behind", "bridge migrate")
		changed, err := migrate(s.T, s.url)
		s.must(errors.Join(err, tryOpen(s.T, s.url)))
		s.fireNow(1, plain)
		s.equal("changed, and the next id", []any{changed, s.claim(1)[0].DeliveryID}, []any{true, int64(4)})
	})
}

func TestOpenRefusesDamagedTables(t *testing.T) {
	t.Parallel()
	for damage, want := range map[string][]string{
		`ALTER TABLE waybill_tally ENGINE = MyISAM`:                            {"waybill_tally has the engine MyISAM", "ALTER TABLE waybill_tally ENGINE = InnoDB"},
		`DROP TABLE waybill_history`:                                           {"they lack waybill_history", "finish the restore"},
		`DELETE FROM waybill_version; INSERT INTO waybill_version VALUES (99)`: {`unknown version "99"`},
	} {
		inShop(t, damage, func(s *shop) {
			services.MySQLExec(s.T, s.url, damage)
			wantError(s.T, tryOpen(s.T, s.url), want...)
			_, err := migrate(s.T, s.url)
			wantError(s.T, err, want...)
		})
	}
}

func TestMigrateLeavesTheTablesOfTheApplication(t *testing.T) {
	t.Parallel()
	for _, table := range []string{"waybill_event (id INT PRIMARY KEY)", "waybill_version (version INT PRIMARY KEY)", "waybill_version (id INT PRIMARY KEY)"} {
		bubble.Run(t, table, func(t *testing.T) {
			url := services.MySQL(t)
			services.MySQLExec(t, url, `CREATE TABLE `+table)
			changed, err := migrate(t, url)
			wantError(t, err, "is not Waybill's: choose another namespace")
			if changed {
				t.Error("it has changed the database")
			}
		})
	}
}
