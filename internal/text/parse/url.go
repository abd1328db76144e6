package parse

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Unquote is Trim that also removes quotes around the value. Docker's --env-file and cmd.exe keep them.
func Unquote(text string) string {
	text = Trim(text)
	for _, quote := range []string{`"`, `'`} {
		if strings.Count(text, quote) == 2 && strings.HasPrefix(text, quote) && strings.HasSuffix(text, quote) {
			return Trim(text[1 : len(text)-1])
		}
	}
	return text
}

// A Translator rewrites a value in the form that a library reads.
type Translator func(text string) (string, error)

// ToGo returns a Translator to the form in which Go prints the value.
func ToGo[T any](read func(string) (T, error)) Translator {
	return func(text string) (string, error) {
		value, err := read(text)
		return fmt.Sprint(value), err
	}
}

// ToCount returns a Translator of durations to a whole number of units. A number alone has this unit.
func ToCount(unit time.Duration) Translator {
	return func(text string) (string, error) {
		if n, err := Int64(text); err == nil {
			return strconv.FormatInt(n, 10), nil
		}
		d, err := Duration(text)
		if err == nil && d%unit != 0 {
			err = fmt.Errorf("write a multiple of %s", unit)
		}
		return strconv.FormatInt(int64(d/unit), 10), err
	}
}

// URLOptions translates the values of the named options. It keeps all other bytes of the URL.
func URLOptions(rawURL string, translators map[string]Translator) (string, error) {
	address, query, hasOptions := strings.Cut(rawURL, "?")
	if !hasOptions {
		return rawURL, nil
	}
	options := strings.Split(query, "&")
	for i, option := range options {
		name, encoded, _ := strings.Cut(option, "=")
		text, _ := url.QueryUnescape(encoded) // empty after an error
		if translate := translators[name]; translate != nil && text != "" {
			text, err := translate(text)
			if err != nil {
				return "", fmt.Errorf("option %s: %w", name, err)
			}
			options[i] = name + "=" + url.QueryEscape(text)
		}
	}
	return address + "?" + strings.Join(options, "&"), nil
}
