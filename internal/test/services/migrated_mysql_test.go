package services

import (
	"context"
	"database/sql"
	"errors"
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestReusedMySQLKeepsNothingOfThePreviousTest(t *testing.T) {
	t.Parallel()
	const script = `CREATE TABLE versions (version INT); INSERT INTO versions VALUES (2);
		CREATE TABLE numbered (id INT AUTO_INCREMENT PRIMARY KEY); CREATE TABLE plain (id INT)`
	for change, isReusable := range map[string]bool{
		"INSERT INTO plain VALUES (1); CREATE TABLE own (id INT)":           true,
		"BEGIN; INSERT INTO numbered VALUES (); ROLLBACK":                   true,
		"ALTER TABLE plain ADD n INT":                                       false,
		"DELETE FROM versions":                                              false,
		"CREATE TRIGGER own BEFORE INSERT ON plain FOR EACH ROW SET @n = 1": false,
	} {
		bubble.Run(t, change, func(t *testing.T) {
			server := env(t, "WAYBILL_TEST_MYSQL")
			d := &reusedMySQL{name: reserveMySQL(t, server, "fixture"), versions: "versions", script: script}
			if reserveMySQL(t, server, "fixture") == d.name {
				t.Fatalf("%s was reserved twice", d.name)
			}
			withMySQL(t, server, func(ctx context.Context, db *sql.DB) error {
				if err := d.create(ctx, db); err != nil {
					return err
				}
				_, changeErr := db.ExecContext(ctx, change)
				emptyErr, rows := d.empty(ctx, db), 0
				err := db.QueryRowContext(ctx, "SELECT count(*) FROM plain").Scan(&rows)
				if (emptyErr == nil) != isReusable || rows > 0 {
					t.Errorf("%d rows are left, and the error is %v; reusable should be %t", rows, emptyErr, isReusable)
				}
				return errors.Join(changeErr, err)
			})
		})
	}
}
