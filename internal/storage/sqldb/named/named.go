// Package named gives names to the parameters of SQL statements. A statement says @worker, and its call
// passes Args{"worker": worker}.
//
// The drivers have their own ways, but none works in all three places. pgx.NamedArgs reads the whole text again at
// each call, and a transaction of database/sql does not take it. sql.Named works only on SQLite, where it ignores a
// value that the statement does not use. So this package numbers the parameters, once for each text.
package named

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"sync"
)

// Args are the values of parameters, by name. A call can pass several Args.
type Args map[string]any

// Dialect is how a database numbers its parameters.
type Dialect struct {
	prefix     string
	statements sync.Map // *statement, by the text with names
}

// The dialects with numbered parameters. The MySQL store binds names itself.
var (
	Postgres = &Dialect{prefix: "$"}
	SQLite   = &Dialect{prefix: "?"}
)

// statement is a text with numbered parameters, and their names in that order.
type statement struct {
	text  string
	names []string
}

// Number returns the text and the arguments for the driver. Each parameter must have exactly one value, and each
// value a parameter. The text is kept for the life of the process, so it must not contain values.
func (d *Dialect) Number(text string, args ...Args) (string, []any, error) {
	s := d.statement(text)
	values := make([]any, len(s.names))
	for i, name := range s.names {
		value, found := lookup(args, name)
		if !found {
			return "", nil, fmt.Errorf("the parameter @%s has no value", name)
		}
		values[i] = value
	}
	given := 0
	for _, some := range args {
		given += len(some)
	}
	if given != len(values) {
		return "", nil, fmt.Errorf("there are %d values for the parameters %v", given, s.names)
	}
	return s.text, values, nil
}

// Bind is Number for a call that can also have numbered parameters. It changes nothing unless the arguments are Args.
func (d *Dialect) Bind(text string, args []any) (string, []any, error) {
	all := make([]Args, 0, 4)
	for _, arg := range args {
		if some, isNamed := arg.(Args); isNamed {
			all = append(all, some)
		}
	}
	switch len(all) {
	case 0:
		return text, args, nil
	case len(args):
		return d.Number(text, all...)
	}
	return "", nil, errors.New("some values have names and others have none")
}

// token matches a parameter. It also matches quoted text and comments, because an @ in them is no parameter.
var token = regexp.MustCompile(`@[a-z]\w*|'[^']*'|"[^"]*"|--.*`)

func (d *Dialect) statement(text string) *statement {
	if known, ok := d.statements.Load(text); ok {
		return known.(*statement)
	}
	s := &statement{}
	s.text = token.ReplaceAllStringFunc(text, func(match string) string {
		if match[0] != '@' {
			return match
		}
		name := match[1:]
		if !slices.Contains(s.names, name) {
			s.names = append(s.names, name)
		}
		return d.prefix + strconv.Itoa(slices.Index(s.names, name)+1)
	})
	d.statements.Store(text, s)
	return s
}

func lookup(args []Args, name string) (value any, found bool) {
	for _, some := range args {
		if value, found := some[name]; found {
			return value, true
		}
	}
	return nil, false
}
