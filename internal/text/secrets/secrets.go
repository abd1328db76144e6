// Package secrets removes secrets from errors and logs.
package secrets

import (
	"encoding/base64"
	"strings"
)

// Hidden replaces what a reader may not see.
const Hidden = "[hidden]"

// shortest is the length from which on a value is hidden. Shorter values are also parts of
// ordinary words and numbers.
const shortest = 6

// Secrets hides a set of values.
type Secrets struct {
	longest int
	values  []string
	decoded []string
	base64  []string // what the values look like inside a base64 text
}

// New returns the secrets with these values. Each line of a value is a secret of its own,
// because programs often remove the line break at the end.
func New(values ...string) *Secrets {
	s := &Secrets{}
	for _, value := range values {
		for line := range strings.Lines(value) {
			line = strings.TrimSpace(line)
			if len(line) >= shortest {
				s.add(line)
			}
		}
	}
	return s
}

func (s *Secrets) add(value string) {
	s.longest = max(s.longest, 6*len(value)) // \u0000 is the longest form of a byte
	s.values = append(s.values, value)
	if text, _ := decode(value); len(text) >= shortest {
		s.decoded = append(s.decoded, text)
	}
	// The value can begin at any of the 3 bytes that 4 characters encode.
	for offset := range 3 {
		text := []byte("..."[:offset] + value)
		// The first and the last character can have bits of the bytes next to the value.
		first, end := (8*offset+5)/6, 8*len(text)/6
		for _, encoding := range []*base64.Encoding{base64.StdEncoding, base64.URLEncoding} {
			part, _ := decode(encoding.EncodeToString(text)[first:end])
			s.base64 = append(s.base64, part)
		}
	}
}

// Longest returns how many bytes a secret can have in a text. If a text is cut, that many
// bytes next to the cut can be a part of a secret.
func (s *Secrets) Longest() int { return s.longest }

// Hide replaces the values, even if they are percent-encoded, escaped or in base64.
func (s *Secrets) Hide(text string) string {
	if len(s.values) == 0 {
		return text
	}
	secret := make([]bool, len(text))
	mark := func(begin, end int) {
		for i := begin; i < end; i++ {
			secret[i] = true
		}
	}
	find(text, s.values, mark)
	decoded, at := decode(text)
	find(decoded, s.decoded, func(begin, end int) { mark(at[begin], at[end]) })
	find(decoded, s.base64, func(begin, end int) {
		// The rest of the base64 text has bits of the value, or a user's name.
		before, after := text[:at[begin]], text[at[end]:]
		mark(len(strings.TrimRightFunc(before, inBase64)), len(text)-len(strings.TrimLeftFunc(after, inBase64)))
	})

	var hidden strings.Builder
	for i := range len(text) {
		if !secret[i] {
			hidden.WriteByte(text[i])
		} else if i == 0 || !secret[i-1] {
			hidden.WriteString(Hidden)
		}
	}
	return hidden.String()
}

// find calls found with each place of a value in the text.
func find(text string, values []string, found func(begin, end int)) {
	for _, value := range values {
		for end := 0; ; {
			i := strings.Index(text[end:], value)
			if i < 0 {
				break
			}
			begin := end + i
			end = begin + len(value)
			found(begin, end)
		}
	}
}

func inBase64(c rune) bool {
	return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || strings.ContainsRune("+/-_=%", c)
}
