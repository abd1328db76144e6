package declare

import (
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/worker/httpreceiver"
)

// This file finds values that are valid YAML, but mean something else than intended.

const whereVariables = "variables are inserted only in http.url, http.headers, http.sign and exec.env"

func (s *section) warn(message, name, reason string) {
	s.log.Warn(message, "setting", name, "file", s.file.path, "line", s.line(name), "reason", reason)
}

// namedReference matches $NAME, $(NAME) and ${name}.
var namedReference = regexp.MustCompile(`(?:^|[^\w$])\$[({]?([A-Za-z_]\w+)`)

// otherReference matches variables in the forms of shells, Kubernetes, Windows and templates. It leaves out $filter of
// OData, and most dollar signs in passwords.
var otherReference = regexp.MustCompile(`(^|\W)(\$(env:|\()?|\{\{[ .]*)[A-Z][A-Z0-9_]+\b|%[A-Z_]{3,}%|\$\{[A-Za-z_]`)

// checkOtherReferences refuses a reference that stays as text, if its variable exists. Otherwise it neither refuses nor
// quotes the text, because that can also be a password, a template or awk's $NF.
func (s *section) checkOtherReferences(name, text string) {
	for _, found := range namedReference.FindAllStringSubmatch(text, -1) {
		if s.isSet(found[1]) {
			s.fail(name, "the variable %[1]s is set, but wouldn't be inserted: %[2]s, and only as ${%[1]s}; "+
				"to pass the name on to a program that inserts it, write $${%[1]s}", found[1], whereVariables)
			return
		}
	}
	if otherReference.MatchString(text) {
		s.warn("a value is used as it is written", name, whereVariables+", where you write ${NAME}")
	}
}

// isSet reports whether this process has a variable, or the section's command gets it.
func (s *section) isSet(variable string) bool {
	if env, ok := s.fields["env"]; ok {
		for nameAndValue := range slices.Chunk(env.value.Content, 2) {
			if nameAndValue[0].Value == variable {
				return true
			}
		}
	}
	return os.Getenv(variable) != ""
}

// upperReference matches ${NAME} and the start of $${name}. It leaves out ${name}, which is common in templates.
var upperReference = regexp.MustCompile(`\$\$\{[A-Za-z_]|\$\{[A-Z_][A-Z0-9_]*\b`)

// literal returns the value of a field in which variables aren't inserted. It refuses one, which would be taken for text.
func (s *section) literal(name, text string) string {
	s.checkOtherReferences(name, upperReference.ReplaceAllLiteralString(text, " "))
	return upperReference.ReplaceAllStringFunc(text, func(found string) string {
		if !strings.HasPrefix(found, "$$") {
			remedy := "write the value itself"
			if name == "command" {
				remedy = "pass the variable in env, and let the program or a script after sh -c read it"
			}
			s.fail(name, "%s: %s, or write $${ for a plain ${", whereVariables, remedy)
		}
		return found[1:]
	})
}

const (
	shellOptions = `(?: [-+][A-Za-z]*[oO] \w+| [-+]\S*)*`
	shellCall    = `(?:a|r?ba|da|t?c|k|mk|z|fi|pw)?sh` + shellOptions + ` -(?:[A-Za-z]*c[A-Za-z]*(?:o \w+)?|Command)` + shellOptions
	suOptions    = `(?: (?:-[sgGw]|--shell|--group) \S+| -(?:[^-u ]\S*|-[^u ]\S*)?)*` // after -u or --, a program follows
	suCall       = `(?:su|runuser)` + suOptions + `(?: \w\S*)?` + suOptions + ` (?:-[a-z]*c|--command)`
	flockCall    = `flock(?: -\S+| [\d.]+)* \S+ (?:-c|--command)`
)

// beforeScript matches arguments that end with the call of a shell up to its script, such as "timeout 9 bash -c -e".
var beforeScript = regexp.MustCompile(`(?:^|[ /])(?:` + shellCall + `|` + suCall + `|` + flockCall + `)$`)

// literalArguments leaves a script as it is, because its shell inserts the variables.
func (s *section) literalArguments(command []string) []string {
	for i, argument := range command {
		if !beforeScript.MatchString(strings.Join(command[max(0, i-maxShellArguments):i], " ")) {
			command[i] = s.literal("command", argument)
		}
	}
	return command
}

const maxShellArguments = 16 // before its script, so that a long command doesn't take quadratic time

// otherPattern matches lists, regular expressions and the wildcards of brokers and of SQL.
var otherPattern = regexp.MustCompile(`[,;|?^%]|\.\w+ +\w+\.\w|(^|[./])[#>+]($|[./])|\\\.|\[.+\]`)

// checkEventPattern accepts any name that is quoted inside a list.
func (s *section) checkEventPattern(event string) {
	isQuoted := func(item *yaml.Node) bool { return item.Value == event && item.Style != 0 }
	if otherPattern.MatchString(event) && !slices.ContainsFunc(s.fields["event"].value.Content, isQuoted) {
		s.fail("event", "write one name, a list as in [a, b], or a pattern with * as in order.*; "+
			"if this is one name, quote it inside a list, as in ['a, b']")
	}
}

var objectInText = regexp.MustCompile(`(?s)^\s*(\[\s*)?\{(\s*|[^{].*:.*)\}[\s\]]*$`)

// checkPayload finds an object in quotes or in a block of text, which receivers would get as one string.
func (s *section) checkPayload(node *yaml.Node) {
	if node = resolve(node); node.Style&yaml.TaggedStyle == 0 && objectInText.MatchString(node.Value) {
		s.fail("payload", "this is a single string: remove its quotes or its | to get an object, "+
			"or put !!str in front of it if you want the string")
	}
}

// checkSharedRate finds a rate or a boolean where the name belongs.
func (s *section) checkSharedRate() {
	field, ok := s.fields["shared_rate"]
	if !ok {
		return
	}
	name := strings.ToLower(field.value.Value)
	_, err := parse.Rate(name)
	isRate := err == nil && (field.value.Style == 0 || strings.Contains(name, "/")) // a number in quotes is a name
	if isRate || slices.Contains([]string{"true", "false", "yes", "no", "on", "off"}, name) {
		s.fail("shared_rate", "this is only a name, and all receivers with that name share one rate: "+
			"write shared_rate: crm, and put the rate into limit")
	}
}

func (s *section) checkSyntax(name string, node *yaml.Node) {
	if node.Style == 0 && strings.IndexAny(node.Value, "“„‘") == 0 {
		s.fail(name, "typographic quotes are part of the value: write plain ones")
	}
	if tag := node.ShortTag(); node.Style&yaml.TaggedStyle != 0 && (tag == "!!binary" || !strings.HasPrefix(tag, "!!")) {
		s.fail(name, "YAML drops a word that begins with !: "+
			"put the value into quotes, or write ${NAME} for a variable")
	}
}

func (s *section) checkURL(config httpreceiver.Config) {
	u, err := url.Parse(config.URL)
	if err != nil {
		return
	}
	if u.Fragment != "" {
		s.fail("url", "the text after # is not sent: remove it, or write # as %%23")
	}
	for name, value := range config.Headers {
		if u.User != nil && value != "" && strings.EqualFold(name, "Authorization") {
			s.fail("url", "the header Authorization replaces the user and password of the URL: remove one")
		}
	}
}
