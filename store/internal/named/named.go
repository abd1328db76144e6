// Package named gives names to the parameters of SQL statements. A statement says @worker, and its call
// passes Args{"worker": worker}.
//
// The drivers have their own ways, but none works in all three places. pgx.NamedArgs reads the whole text again at
// each call, and a transaction of database/sql does not take it. sql.Named works only on SQLite, where it ignores a
// value that the statement does not use. So this package numbers the parameters, once for each text.
package named

import (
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

// The dialects of the two stores.
var (
	Postgres = &Dialect{prefix: "$"}
	SQLite   = &Dialect{prefix: "?"}
)

// statement is a text with numbered parameters, and their names in that order.
type statement struct {
	text  string
	names []string
}

// Bind returns the text and the arguments for the driver. It changes nothing unless the arguments are Args.
// Each parameter must have exactly one value, and each value a parameter.
//
// The text is kept for the life of the process, so it must not contain values.
func (d *Dialect) Bind(text string, args []any) (string, []any, error) {
	if len(args) == 0 {
		return text, args, nil
	}
	if _, isNamed := args[0].(Args); !isNamed {
		return text, args, nil
	}
	s := d.statement(text)
	values := make([]any, len(s.names))
	for i, name := range s.names {
		value, found := lookup(args, name)
		if !found {
			return "", nil, fmt.Errorf("the parameter @%s has no value", name)
		}
		values[i] = value
	}
	if count(args) != len(values) {
		return "", nil, s.surplus(args)
	}
	return s.text, values, nil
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

func lookup(args []any, name string) (value any, found bool) {
	for _, arg := range args {
		values, _ := arg.(Args)
		if value, found := values[name]; found {
			return value, true
		}
	}
	return nil, false
}

// count returns the number of values.
func count(args []any) (n int) {
	for _, arg := range args {
		if values, isNamed := arg.(Args); isNamed {
			n += len(values)
		} else {
			n++
		}
	}
	return n
}

// surplus describes a value too many.
func (s *statement) surplus(args []any) error {
	seen := map[string]bool{}
	for _, arg := range args {
		values, _ := arg.(Args)
		for name := range values {
			switch {
			case !slices.Contains(s.names, name):
				return fmt.Errorf("the statement has no parameter @%s", name)
			case seen[name]:
				return fmt.Errorf("the parameter @%s has two values", name)
			}
			seen[name] = true
		}
	}
	return fmt.Errorf("a value has no name, and the statement has the parameters %v", s.names)
}
