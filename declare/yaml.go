package declare

import (
	"bytes"
	"errors"
	"io"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/waybill-go/waybill/internal/text/parse"
)

// parse returns the root of the file's only document, or nil for an empty file.
func (f *file) parse(data []byte) *yaml.Node {
	loader, err := yaml.NewLoader(bytes.NewReader(data))
	if err != nil {
		f.failParse(err, data)
		return nil
	}
	var root *yaml.Node
	for {
		var document yaml.Node
		switch err := loader.Load(&document); {
		case errors.Is(err, io.EOF):
			return root
		case err != nil:
			f.failParse(err, data)
			return nil
		case len(document.Content) == 0 || isNull(resolve(document.Content[0])): // templates leave empty documents
		case root != nil:
			f.fail(document.Line, "a second document begins here: use one document")
			return nil
		default:
			root = resolve(document.Content[0])
		}
	}
}

func (f *file) failParse(err error, data []byte) {
	var wrong *yaml.LoadError
	if !errors.As(err, &wrong) {
		f.fail(1, "this is not YAML: %v", err)
		return
	}
	if line, cause := likelyCause(data, wrong.Mark.Line); cause != "" {
		f.fail(line, "this is not YAML: %s", cause)
		return
	}
	text := wrong.Message
	if wrong.ContextMsg != "" {
		text += " " + wrong.ContextMsg
	}
	if strings.Contains(wrong.ContextMsg, "alias") {
		text += ": put a value that begins with * into quotes, as in event: '*'"
	}
	f.fail(max(wrong.Mark.Line, 1), "this is not YAML: %s", text)
}

// causes are mistakes that the parser's errors do not name.
var causes = []struct {
	line *regexp.Regexp
	text string
}{
	{regexp.MustCompile(`^ *\t\s*[^\s#]`), "the line begins with a tab: indent with spaces"},
	{regexp.MustCompile(`^[-\w :]*\x{A0}`), "the line has a no-break space: replace it by a plain one"},
	{regexp.MustCompile("^```"), "the line is Markdown: remove it"},
	{regexp.MustCompile(`^[^'"#]* [{\[][^'"#]*\$\{`), "between braces or brackets, a value with ${NAME} needs quotes"},
}

// likelyCause also looks at the line before the failed one, because the parser can notice a mistake late.
func likelyCause(data []byte, failed int) (number int, text string) {
	for line := range bytes.Lines(data) {
		number++
		for _, cause := range causes {
			if (number == failed || number == failed-1) && cause.line.Match(line) {
				return number, cause.text
			}
		}
	}
	return 0, ""
}

// resolve returns the node that an alias refers to.
func resolve(node *yaml.Node) *yaml.Node {
	for node.Kind == yaml.AliasNode && node.Alias != nil {
		node = node.Alias
	}
	return node
}

func isNull(node *yaml.Node) bool { return node.Kind == yaml.ScalarNode && node.ShortTag() == "!!null" }

// nearest returns the known name that is most similar to a misspelled one, or "".
func nearest(name string, known []string) string {
	name = strings.ReplaceAll(strings.ToLower(name), "-", "_")
	if len(name) > 40 {
		return ""
	}
	best := ""
	least := len(name)
	for _, candidate := range known {
		distance := parse.Distance(name, candidate)
		if distance < least && distance <= max(2, len(candidate)/3) {
			best, least = candidate, distance
		}
	}
	return best
}
