// Package parse has one reader for each kind of value that people and other programs write.
// Flags, variables, files, the API and the dashboard share them. docs/configuration.md lists the forms.
//
// A reader refuses a text with two possible meanings. Its error has the cause and a valid
// example. It never quotes the text, because a variable can hold a secret by mistake.
package parse

import (
	"errors"
	"strings"
	"unicode"
)

// maxLength is the length of the longest number, duration or time.
const maxLength = 100

// Trim removes what editors and shells add around a value: spaces, line breaks and byte order marks.
func Trim(text string) string {
	return strings.TrimFunc(text, func(c rune) bool { return unicode.IsSpace(c) || c == '\uFEFF' || c == '\u200B' })
}

// words returns the text with one plain space between its words, or "" if it is too long.
func words(text string) string {
	text = Trim(text)
	if len(text) > maxLength {
		return ""
	}
	return strings.Join(strings.Fields(text), " ")
}

// Bool reads true and false as Go, YAML and PostgreSQL write them.
func Bool(text string) (bool, error) {
	switch strings.ToLower(words(text)) {
	case "true", "t", "yes", "y", "on", "1":
		return true, nil
	case "false", "f", "no", "n", "off", "0":
		return false, nil
	}
	return false, errors.New("write true or false")
}
