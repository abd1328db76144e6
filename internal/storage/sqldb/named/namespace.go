package named

import "strings"

// nameMark precedes a literal that names a table or a sequence, as in /*name*/'waybill.event'.
const nameMark = "/*name*/"

// InNamespace replaces the prefix of each name in a statement, such as "waybill." in waybill.event. It changes a literal
// only after nameMark, because values such as the receiver waybill.plan.crm have the same prefix. It also leaves
// quoted names and comments.
func InNamespace(text, prefix, replacement string) string {
	var result strings.Builder
	result.Grow(len(text) + 4*len(replacement))
	copied := 0 // bytes of text
	for at := 0; at < len(text); {
		rest := text[at:]
		switch {
		case rest[0] != prefix[0] && (rest[0] > '/' || rest[0] == ' '): // skips the other cases, in a third of the time
			at++
		case strings.HasPrefix(rest, prefix):
			result.WriteString(text[copied:at])
			result.WriteString(replacement)
			at += len(prefix)
			copied = at
		case strings.HasPrefix(rest, nameMark+"'"):
			literal := rest[:lengthUntil(rest, len(nameMark)+1, "'")]
			result.WriteString(text[copied:at])
			result.WriteString(strings.Replace(literal, "'"+prefix, "'"+replacement, 1))
			at += len(literal)
			copied = at
		case rest[0] == '\'' || rest[0] == '"':
			at += lengthUntil(rest, 1, rest[:1])
		case strings.HasPrefix(rest, "--"):
			at += lengthUntil(rest, 2, "\n")
		default:
			at++
		}
	}
	result.WriteString(text[copied:])
	return result.String()
}

// lengthUntil returns the length of text up to and including the first end after skipped bytes, or else its whole length.
func lengthUntil(text string, skipped int, end string) int {
	found := strings.Index(text[skipped:], end)
	if found < 0 {
		return len(text)
	}
	return skipped + found + len(end)
}
