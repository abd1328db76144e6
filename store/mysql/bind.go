package mysql

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// Users' data travels as parameters, so that it stays out of SQL traces. Every string is a parameter unless it has the
// type name. Numbers and names are written into the text, because a statement with parameters costs a second round trip
// and cannot share one with other statements. If a statement has to be prepared anyway, they become parameters too: see
// request.withParameters.
//
// Claims and takes don't have any parameters. Neither does the ack of a successful run, unless it has a target, a key
// or a stored result. Every distinct statement uses up a row in the server's digest table, so the store keeps their
// number small. For example, it names savepoints after their nesting depth.
//
// A text can have these parts:
//
//	@name, $1      a value; a slice is a list without brackets, and a [][]any is a list of rows
//	@receiver…     a value whose strings are names
//	@now           the store's clock in microseconds, unless the call has such a value
//	@writer        the value for the column session_id
//	@visible       a condition that selects the transaction's own rows in a read of uncommitted ones
//	waybill_event  a table of the store
//	;              the end of a statement; only the last statement of a text can return rows

// nowSQL is the server's clock. It stands still during a statement.
const nowSQL = `TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6))`

// name is a string that the program has declared or that Waybill has made up, such as the name of a receiver.
type name string

func names(texts []string) []name { return column(texts, func(text string) name { return name(text) }) }

// argument stands for a parameter. The driver cannot mark one as bytes, so without base64 the server would convert it
// between the character sets of the session, and compare it by their collation.
const argument = "FROM_BASE64(?)"

// request is one statement for the server.
type request struct {
	text   string
	args   []string
	places []place              // of all values in the text, including args
	each   func(scan.Row) error // nil if it returns no rows
}

func (r request) size() int {
	size := len(r.text)
	for _, arg := range r.args {
		size += base64.StdEncoding.EncodedLen(len(arg))
	}
	return size
}

// expression is a value that is SQL. Its format has a %s for each of its values.
type expression struct {
	format string
	values []any
}

// fromNow returns a time by the store's clock.
func (d *database) fromNow(length time.Duration) expression {
	return expression{"(" + nowSQL + " + %s)", []any{d.clockOffset.Load() + length.Microseconds()}}
}

// bind returns the requests of a statement.
func (d *database) bind(s sqldb.Statement) ([]request, error) {
	if d.onlyWriter != 0 && !strings.Contains(s.Text, "@visible") {
		return nil, fmt.Errorf("the statement %.60q would read other transactions' uncommitted rows: add the condition @visible", s.Text)
	}
	b := binder{db: d, values: s.Args, err: s.Err}
	for text := s.Text; text != "" && b.err == nil; {
		text = text[b.writePart(text):]
	}
	b.endRequest()
	b.requests[len(b.requests)-1].each = s.Each
	return b.requests, b.err
}

type binder struct {
	db       *database
	values   []any
	text     []byte
	args     []string
	places   []place
	areNames bool // applies to the value that is being written
	requests []request
	err      error
}

// writePart writes the first part of a text, and returns its length.
func (b *binder) writePart(text string) int {
	const table = "waybill_"
	switch {
	case strings.HasPrefix(text, "''"): // MariaDB can read it as NULL
		b.copy("X''")
		return 2
	case text[0] == '\'':
		return b.copy(text[:2+strings.IndexByte(text[1:], '\'')])
	case strings.HasPrefix(text, "@@"): // a setting
		return b.copy(text[:2+wordLength(text[2:])])
	case text[0] == '@', text[0] == '$':
		parameter := text[:1+wordLength(text[1:])]
		b.areNames = strings.HasPrefix(parameter, "@receiver")
		b.writeValue(b.valueOf(parameter))
		return len(parameter)
	case text[0] == ';':
		b.endRequest()
		return 1
	case strings.HasPrefix(text, table):
		b.copy(b.db.tablePrefix)
		return len(table)
	}
	return b.copy(text[:max(1, wordLength(text))])
}

func wordLength(text string) (n int) {
	isInWord := func(c byte) bool {
		return c == '_' || ('0' <= c && c <= '9') || ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z')
	}
	for n < len(text) && isInWord(text[n]) {
		n++
	}
	return n
}

func (b *binder) copy(text string) int {
	b.text = append(b.text, text...)
	return len(text)
}

func (b *binder) writePlace(text string, value any) {
	b.places = append(b.places, place{len(b.text), len(b.text) + len(text), value})
	b.copy(text)
}

func (b *binder) endRequest() {
	b.requests = append(b.requests, request{text: string(b.text), args: b.args, places: b.places})
	b.text, b.args, b.places = b.text[:0], nil, nil
}

func (b *binder) valueOf(parameter string) any {
	if n, err := strconv.Atoi(parameter[1:]); err == nil && 0 < n && n <= len(b.values) {
		return b.values[n-1]
	}
	for _, arg := range b.values {
		some, _ := arg.(named.Args)
		if value, found := some[parameter[1:]]; found {
			return value
		}
	}
	switch {
	case parameter == "@now":
		return b.db.fromNow(0)
	case parameter == "@writer":
		return b.db.markWrite()
	case parameter != "@visible":
		b.err = fmt.Errorf("the parameter %s has no value", parameter)
	case b.db.onlyWriter != 0:
		return expression{"session_id = %s", []any{b.db.onlyWriter}}
	}
	return true
}

func (b *binder) writeValue(value any) {
	switch value := value.(type) {
	case nil:
		b.copy("NULL")
	case writerColumn:
		b.writeValue(b.db.markWrite())
	case name:
		b.writeName(string(value))
	case *string: // the rows of an INSERT all have the same form, or the server would count each mix as a new statement
		if value == nil {
			b.writePlace("FROM_BASE64(NULL)", (*string)(nil))
		} else {
			b.writeText(*value)
		}
	case time.Time:
		b.writeValue(value.UnixMicro())
	case time.Duration:
		b.writeValue(value.Microseconds())
	case expression:
		for i, part := range strings.Split(value.format, "%s") {
			if i > 0 {
				b.writeValue(value.values[i-1])
			}
			b.copy(part)
		}
	case [][]any:
		for i, row := range value {
			if i > 0 {
				b.copy(",")
			}
			b.copy("(")
			b.writeValue(row)
			b.copy(")")
		}
	default:
		b.writeByKind(reflect.ValueOf(value))
	}
}

func (b *binder) writeByKind(value reflect.Value) {
	switch kind := value.Kind(); {
	case value.CanInt():
		b.writePlace(strconv.FormatInt(value.Int(), 10), value.Int())
	case value.CanFloat():
		b.text = strconv.AppendFloat(b.text, value.Float(), 'e', -1, 64)
	case kind == reflect.Bool:
		b.text = strconv.AppendBool(b.text, value.Bool())
	case kind == reflect.String:
		b.writeText(value.String())
	case kind == reflect.Slice && value.Type().Elem().Kind() == reflect.Uint8:
		b.writeText(string(value.Bytes()))
	case value.Interface() == (*int64)(nil), value.Interface() == (*time.Time)(nil):
		b.writePlace("NULL", (*int64)(nil))
	case kind == reflect.Pointer && value.IsNil(), kind == reflect.Slice && value.Len() == 0:
		b.copy("NULL") // IN (NULL) matches nothing
	case kind == reflect.Pointer:
		b.writeValue(value.Elem().Interface())
	case kind == reflect.Slice:
		for i := range value.Len() {
			if i > 0 {
				b.copy(",")
			}
			b.writeValue(value.Index(i).Interface())
		}
	default:
		b.err = fmt.Errorf("a value has the unsupported type %s", value.Type())
	}
}

func (b *binder) writeText(text string) {
	switch {
	case b.areNames:
		b.writeName(text)
	case text == "":
		b.writePlace("FROM_BASE64(X'')", name(""))
	default:
		b.writePlace(argument, text)
		b.args = append(b.args, text)
	}
}

// writeName escapes nothing, so the result means the same under each sql_mode and character set.
func (b *binder) writeName(text string) {
	// The driver can take a question mark for a parameter.
	isSpecial := func(c rune) bool { return c < ' ' || c > '~' || c == '\'' || c == '\\' || c == '?' }
	if text == "" || strings.ContainsFunc(text, isSpecial) {
		b.writePlace("_binary X'"+hex.EncodeToString([]byte(text))+"'", name(text))
	} else {
		b.writePlace("_binary'"+text+"'", name(text))
	}
}

func quoteName(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }
