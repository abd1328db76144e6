package main

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	_ "github.com/go-sql-driver/mysql"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
)

func init() { record = recordMySQL }

// recordMySQL fills the database of a DSN, and prints the recording. It uses no dump tool, because neither server
// accepts the dump of the other one.
func recordMySQL() {
	dsn := os.Args[1]
	must(mysql.Migrate(ctx, dsn))
	slices.Reverse(additions) // fillPrunedTask cancels all tasks, so it must precede fillOutboxes
	additions = append(additions, fillOddBytes)
	fillAll(func(reg *waybill.Registry) store.Store { return must(mysql.Open(ctx, dsn, reg)) })

	fmt.Print(regexp.MustCompile(`(?m)^(--.*)?\n| +--.*`).ReplaceAllString(must(mysql.Schema()), ""))
	db := must(sql.Open("mysql", dsn))
	const here = "table_schema = DATABASE()"
	for _, found := range query(db, "SELECT table_name, auto_increment FROM information_schema.tables WHERE "+here+" ORDER BY 1") {
		table, counter := found[0].String, found[1]
		columns := query(db, "SELECT GROUP_CONCAT(IF(column_name = 'key', '`key`', column_name) ORDER BY ordinal_position SEPARATOR ', ') FROM information_schema.columns WHERE "+
			here+" AND table_name = '"+table+"' AND extra NOT LIKE '%STORED%'")[0][0].String
		var rows []string
		for _, row := range query(db, "SELECT "+columns+" FROM "+table) {
			var values []string
			for _, value := range row {
				values = append(values, literal(value))
			}
			rows = append(rows, "("+strings.Join(values, ", ")+")")
		}
		if rows != nil && table != "waybill_version" { // the schema has its row
			fmt.Printf("INSERT INTO %s (%s) VALUES\n%s;\n", table, columns, strings.Join(rows, ",\n"))
		}
		if counter.Valid && counter.String != "1" {
			fmt.Printf("ALTER TABLE %s AUTO_INCREMENT = %s;\n", table, counter.String)
		}
	}
}

// fillOddBytes has keys that a collation finds equal, and text that a character set or the type JSON would change.
func fillOddBytes(open opener) {
	reg := newRegistry()
	reg.Add(waybill.Receiver{
		Key: "odd", Event: "odd", Run: func(context.Context, *waybill.Delivery) error { return nil },
		Targets: func(context.Context, *waybill.Event) ([]waybill.Target, error) {
			return []waybill.Target{{Name: `\'😀`}}, nil
		},
	})
	st := open(reg)
	event := waybill.Event{Name: "odd", Payload: []byte(`{"n": 12345678901234567890.10, "s":"\\ ' \u0000 😀"}`)}
	for _, key := range []string{"key", "KEY", "kEy", "kéy"} {
		must(st.FireAll(ctx, waybill.Envelope{Event: event, DedupeKey: key}))
	}
}

func query(db *sql.DB, text string) (all [][]sql.NullString) {
	rows := must(db.Query(text))
	for rows.Next() {
		values, into := make([]sql.NullString, len(must(rows.Columns()))), []any{}
		for i := range values {
			into = append(into, &values[i])
		}
		must(0, rows.Scan(into...))
		all = append(all, values)
	}
	must(0, rows.Err())
	return all
}

func literal(value sql.NullString) string {
	switch {
	case !value.Valid:
		return "NULL"
	case strings.ContainsFunc(value.String, func(r rune) bool { return r < ' ' || r > '~' || r == '\'' || r == '\\' }):
		return fmt.Sprintf("X'%x'", value.String)
	}
	return "'" + value.String + "'"
}
