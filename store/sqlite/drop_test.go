package sqlite_test

import (
	"database/sql"
	"errors"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
)

func TestDropTableChangesNoOtherTable(t *testing.T) {
	t.Parallel()
	const (
		tables = `
			CREATE TABLE customer (id INTEGER PRIMARY KEY);
			CREATE TABLE invoice (customer REFERENCES customer ON DELETE CASCADE);
			CREATE TABLE note (customer REFERENCES customer ON DELETE SET NULL, body);
			INSERT INTO customer VALUES (1), (2), (3);
			INSERT INTO invoice SELECT id FROM customer;
			INSERT INTO note SELECT id, '' FROM customer;
			CREATE TABLE copy (id INTEGER PRIMARY KEY);
			INSERT INTO copy SELECT id FROM customer`
		rename = `ALTER TABLE copy RENAME TO customer`
		state  = `SELECT (SELECT count(*) FROM invoice) || ' ' || count(customer) || max(body) FROM note`
	)
	ways := map[string]func(tx *sql.Tx, script string) error{
		"Exec": func(tx *sql.Tx, script string) error {
			result, err := tx.Exec(script)
			if err == nil {
				_, err = result.RowsAffected()
			}
			return err
		},
		"Query": func(tx *sql.Tx, script string) error {
			rows, err := tx.Query(script)
			if err != nil {
				return err
			}
			return rows.Close()
		},
		"Prepare": func(tx *sql.Tx, script string) error {
			statement, err := tx.Prepare(script)
			if err == nil {
				_, err = statement.Exec()
			}
			return err
		},
	}
	for name, c := range map[string]struct {
		scripts []string
		want    string
	}{
		"alone":                 {[]string{"DROP TABLE `customer`", rename}, "3 3"},
		"with comments":         {[]string{"-- it's old;\n; drop /* ; */ table\nif exists main.[customer];; ", rename}, "3 3"},
		"after a futile pragma": {[]string{`PRAGMA foreign_keys = OFF; DROP TABLE"customer"; ` + rename}, "3 3"},
		"between deletes": {[]string{`DELETE FROM customer WHERE id = 1; DROP TABLE customer; ` + rename +
			`; DELETE FROM customer WHERE id = 2`}, "1 1"},
		"in a text": {[]string{`UPDATE note SET body = ' it''s; DROP TABLE x;'; DELETE FROM customer WHERE id = 1`},
			"2 2 it's; DROP TABLE x;"},
		"after a trigger": {[]string{`CREATE TRIGGER t AFTER INSERT ON note BEGIN SELECT 1; SELECT 2; END; DROP TABLE customer`,
			rename}, "3 3"},
	} {
		for way, run := range ways {
			bubble.Run(t, name+"/"+way, func(t *testing.T) {
				db := sqlitetest.File(t, ":memory:", waybill.NewRegistry("shop")).DB()
				_, err := db.Exec(tables)
				tx, beginErr := db.Begin()
				if err := errors.Join(err, beginErr); err != nil {
					t.Fatal(err)
				}
				for _, script := range c.scripts {
					err = errors.Join(err, run(tx, script))
				}
				if run(tx, `DROP TABLE missing`) == nil {
					t.Error("dropped a table that doesn't exist")
				}
				if err := errors.Join(err, tx.Commit()); err != nil {
					t.Fatal(err)
				}
				if got := text(t, db, state); got != c.want {
					t.Errorf("invoices and notes: %s, want %s", got, c.want)
				}
				if got := text(t, db, `DELETE FROM customer; `+state); got[:3] != "0 0" {
					t.Errorf("after deleting the customers: %s, want 0 0", got)
				}
			})
		}
	}
}

func TestDropTableLeavesForeignKeysOff(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		db := sqlitetest.File(t, ":memory:", waybill.NewRegistry("shop")).DB()
		const script = `PRAGMA foreign_keys = OFF; CREATE TABLE old (id); DROP TABLE old; PRAGMA foreign_keys`
		if got := text(t, db, script); got != "0" {
			t.Errorf("foreign_keys is %s", got)
		}
	})
}
