package sqlite

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strings"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// To alter a table, migration tools copy it, drop it and rename the copy. On a connection that enforces foreign keys,
// DROP TABLE first deletes the table's rows, and so all rows that refer to them with ON DELETE CASCADE. Tools don't
// expect that, because SQLite's default is to ignore foreign keys. So our connections suspend them for each DROP TABLE,
// and for nothing else. PRAGMA foreign_keys can't do that, because it has no effect inside a transaction.

// runScript runs the program's statements, and returns what run returns for the last part of them.
func runScript[T any](
	ctx context.Context, c *conn, text string, args []driver.NamedValue,
	run func(context.Context, string, []driver.NamedValue) (T, error),
) (result T, err error) {
	for {
		part, rest, isDrop := cutAtDrop(text)
		restore := func() {}
		if isDrop {
			if restore, err = c.suspendForeignKeys(ctx); err != nil {
				return result, fmt.Errorf("suspend foreign keys, so that DROP TABLE deletes no rows of other tables: %w", err)
			}
		}
		if rest == "" {
			defer restore()
			return run(ctx, part, args)
		}
		_, err = c.driverConn.ExecContext(ctx, part, args) // the driver gives all arguments to each statement
		restore()
		if err != nil {
			return result, err
		}
		text = rest
	}
}

// PrepareContext treats a prepared DROP TABLE like any other.
func (c *conn) PrepareContext(ctx context.Context, text string) (driver.Stmt, error) {
	statement, err := c.driverConn.PrepareContext(ctx, text)
	if _, rest, isDrop := cutAtDrop(text); err == nil && (isDrop || rest != "") {
		return dropStmt{statement, c, text}, nil
	}
	return statement, err
}

type dropStmt struct {
	driver.Stmt
	conn *conn
	text string
}

func (s dropStmt) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	return s.conn.ExecContext(ctx, s.text, args)
}

func (s dropStmt) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	return s.conn.QueryContext(ctx, s.text, args)
}

func (c *conn) suspendForeignKeys(ctx context.Context) (restore func(), err error) {
	rows, err := c.driverConn.QueryContext(ctx, `PRAGMA foreign_keys`, nil)
	if err != nil {
		return nil, err
	}
	enforced := make([]driver.Value, 1)
	if err := errors.Join(rows.Next(enforced), rows.Close()); err != nil || enforced[0] == int64(0) {
		return func() {}, err
	}
	// The driver has no method for sqlite3_db_config, and doesn't export its handle.
	var handle reflect.Value
	if inner := reflect.Indirect(reflect.ValueOf(c.driverConn)); inner.Kind() == reflect.Struct {
		handle = inner.FieldByName("db")
	}
	if handle.Kind() != reflect.Uintptr {
		return nil, errors.New("this version of modernc.org/sqlite doesn't allow it: run PRAGMA foreign_keys = OFF first")
	}
	enforce := func(on int32) {
		tls, args := libc.NewTLS(), libc.NewVaList(on, uintptr(0))
		// It only fails for an unknown option.
		lib.Xsqlite3_db_config(tls, uintptr(handle.Uint()), lib.SQLITE_DBCONFIG_ENABLE_FKEY, args)
		libc.Xfree(tls, args)
		tls.Close()
	}
	enforce(0)
	return func() { enforce(1) }, nil
}

// cutAtDrop cuts off a script's first statement if that is a DROP TABLE, or else all statements before the first one
// that is. A semicolon inside a trigger does no harm, because a trigger can't drop a table.
func cutAtDrop(script string) (part, rest string, isDrop bool) {
	if !strings.Contains(strings.ToLower(script), "drop") {
		return script, "", false
	}
	isFirst, previous := true, ";"
	for token, after := nextToken(script); token != ""; token, after = nextToken(after) {
		if previous == ";" && token != ";" { // a statement begins
			second, _ := nextToken(after)
			drops := strings.EqualFold(token, "DROP") && strings.EqualFold(second, "TABLE")
			if start := len(script) - len(after) - len(token); !isFirst && (isDrop || drops) {
				return script[:start], script[start:], isDrop
			}
			isFirst, isDrop = false, drops
		}
		previous = token
	}
	return script, "", isDrop
}

const (
	spaceOrComment = `[ \t\n\f\r\x{feff}]|--[^\n]*|/\*.*?(?:\*/|$)`
	quotedText     = `'[^']*'|"[^"]*"|\x60[^\x60]*\x60|\[[^\]]*\]`
)

var firstToken = regexp.MustCompile(`(?s)^(?:` + spaceOrComment + `)*(` + quotedText + `|[a-zA-Z]+|.|$)`)

// nextToken skips spaces and comments, and returns a quoted text, a run of letters or a single character.
func nextToken(text string) (token, after string) {
	found := firstToken.FindStringSubmatch(text)
	return found[1], text[len(found[0]):]
}
