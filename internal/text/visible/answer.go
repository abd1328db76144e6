package visible

import (
	"hash/crc32"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/text/secrets"
)

// httpStatus matches a status with its standard name.
var httpStatus = func() string {
	var all []string
	for code := 100; code < 600; code++ {
		if name := http.StatusText(code); name != "" {
			all = append(all, strconv.Itoa(code)+" "+name)
		}
	}
	return strings.Join(all, "|")
}()

var ownAnswer = regexp.MustCompile(`^(?:` + httpStatus + `|exit status \d+|signal: (?:killed|terminated))(?:: |$)`)

// Answer returns the answer of an attempt with secrets.Hidden in place of the destination's or the receiver's own text.
func Answer(text string) string {
	own := ownAnswer.FindString(text)
	if own == text || text == stored.ArchivedAnswer || text == stored.DeletedAnswer || stored.ReplacedBy(text) != 0 {
		return text
	}
	return own + secrets.Hidden
}

// AnswerRemark returns a text such as " (answer kqzt)", which stands for an answer in an error, or "" if it is empty.
// Without it, all failures with one status or exit code would look like the same error.
//
// The letters are a checksum of the answer's words. It leaves out the payload's values and any with a digit, so that
// deliveries that fail for the same reason get the same letters, and nobody can use them to test a guess about a payload.
// The payload's keys count, because "email is invalid" and "phone is invalid" are different reasons.
func AnswerRemark(answer string, payload []byte) string {
	if answer == "" {
		return ""
	}
	own := map[string]bool{}
	for _, word := range wordsOf(answer) {
		own[word] = !strings.ContainsFunc(word, unicode.IsDigit)
	}
	for _, word := range wordsOf(jsonKey.ReplaceAllString(string(payload), "")) {
		delete(own, word)
	}
	var words []string
	for word, counts := range own {
		if counts {
			words = append(words, word)
		}
	}
	slices.Sort(words)
	const letters = "bcdfghjkmnpqrstz" // without digits, which the grouping of errors ignores
	sum := crc32.ChecksumIEEE([]byte(strings.Join(words, " ")))
	return " (answer " + string([]byte{letters[sum&15], letters[sum>>4&15], letters[sum>>8&15], letters[sum>>12&15]}) + ")"
}

var jsonKey = regexp.MustCompile(`[{,]\s*"\w+"\s*:`)

// word keeps the groups of a UUID together, because some of them have no digit.
var word = regexp.MustCompile(`[\pL\d]+(?:-[\pL\d]+)*`)

func wordsOf(text string) []string { return word.FindAllString(strings.ToLower(text), -1) }
