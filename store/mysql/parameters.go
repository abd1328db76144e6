package mysql

import (
	"cmp"
	"encoding/base64"
	"strings"
)

// A proxy such as ProxySQL keeps every text that has been prepared, and resets a connection that has collected too many. So
// the text of a prepared statement must not contain ids, times or names. The binder only knows at the end of a statement
// whether it has users' data and so needs preparing. It therefore notes where each value is, for withParameters to replace.

// place is where the text of a request has a value.
type place struct {
	start, end int
	value      any // a string for users' data, a name, an int64, or a nil *string or *int64 for NULL
}

// maxParameters is below the protocol's limit of 65,535, and keeps what the parameters add to a request below safeSize.
const maxParameters = 20_000

func (r *request) prepend(text string) {
	r.text = text + r.text
	for i := range r.places {
		r.places[i].start += len(text)
		r.places[i].end += len(text)
	}
}

// dataForm is how users' data travels.
type dataForm int

const (
	inBase64 dataForm = iota
	unencoded
)

// withParameters returns the text to prepare, and its parameters.
func (r request) withParameters(form dataForm) (string, []any) {
	if len(r.args) == 0 {
		return r.text, nil
	}
	var text strings.Builder
	args, copied := make([]any, 0, len(r.places)), 0
	for _, p := range r.places {
		if _, isData := p.value.(string); !isData && len(r.places) > maxParameters {
			continue
		}
		before := r.text[copied:p.start]
		parameter, arg := p.parameter(before, form)
		text.WriteString(before)
		text.WriteString(parameter)
		args, copied = append(args, arg), p.end
	}
	text.WriteString(r.text[copied:])
	return text.String(), args
}

func (p place) parameter(before string, form dataForm) (text string, arg any) {
	switch value := p.value.(type) {
	case string:
		if form == unencoded {
			return "(?)", value
		}
		return argument, encodeArgument(value)
	case name:
		return argument, encodeArgument(string(value))
	case *string:
		return argument, nil
	}
	if strings.HasSuffix(before, "LIMIT ") || strings.HasSuffix(before, "OFFSET ") { // these don't accept expressions
		return "?", p.value
	}
	return "CAST(? AS SIGNED)", p.value // MySQL would otherwise calculate ? + ? in floating point
}

// encodeArgument sends the empty string as a space, which FROM_BASE64 skips, because MariaDB can read it as NULL.
func encodeArgument(text string) any {
	return cmp.Or(base64.StdEncoding.EncodeToString([]byte(text)), " ")
}
