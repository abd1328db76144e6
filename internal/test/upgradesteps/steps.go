// Package upgradesteps checks that a program that follows the manual of the last release still works, once its author
// has taken the upgrade steps in CHANGELOG.md.
//
// The test takes that release's examples, and the Go blocks, receivers files and command lines of its manual and of its
// folder deploy, from git. It applies the steps to them, and then builds, loads or runs them with the checkout. So a change
// that breaks one of them fails until the changelog has a step that repairs it. A step that matches nothing fails too.
//
// The steps are the blocks of the language "diff" above the last release's section of the changelog. Users read the
// same blocks, so explain each one in the text around it. An empty line separates the steps of a block, and they are
// applied from top to bottom:
//
//	-waybill.NewRegistry()
//	+waybill.NewRegistry("shop")
//
//	-bridge prune … --limit
//	+bridge prune … --at-most
//
//	+service: shop
//
// A step that replaces one line with another matches anywhere in a line, but not in the middle of a word. Any other step
// has to match from the start of a line, whatever its indentation, and can have unchanged lines that begin with a
// space. A step that consists only of added lines puts them at the top of each receivers file.
//
// An ellipsis (…) stands for any text within a line whose parentheses are balanced. Each one in the new text repeats
// what the corresponding one in the old text has matched.
package upgradesteps

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/waybill-go/waybill/internal/test/snippets"
)

type step struct {
	text    string         // as the changelog has it
	old     *regexp.Regexp // nil if the step adds lines to receivers files
	new     string         // a template for old.ReplaceAllString, or the lines to add
	matched bool
}

type steps []*step

// stepsSince returns the steps that a changelog has above the newest release of an earlier changelog. The heading
// "Unreleased" wouldn't do, because it is replaced before the checks of a release run.
func stepsSince(earlier, changelog string) (all steps, err error) {
	heading := regexp.MustCompile(`(?m)^## \d.*\n`).FindString(earlier)
	newer, _, found := strings.Cut(changelog, "\n"+heading)
	if heading == "" || !found {
		return nil, fmt.Errorf("CHANGELOG.md doesn't have the heading %q of the last release: restore it", heading)
	}
	if regexp.MustCompile("(?m)^ +```diff").MatchString(newer) {
		return nil, errors.New("CHANGELOG.md has an indented diff block, which wouldn't be tested: move it out of its list")
	}
	for _, block := range snippets.Blocks(map[string]string{"CHANGELOG.md": newer}, "diff") {
		for text := range strings.SplitSeq(strings.TrimRight(block.Text, "\n"), "\n\n") {
			s, err := parseStep(text)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", block.Place(), err)
			}
			all = append(all, s)
		}
	}
	return all, nil
}

// ellipsis matches text with up to two levels of parentheses, so that "On(…)" ends where the call does.
const ellipsis = `((?:[^()\n]|\((?:[^()\n]|\([^()\n]*\))*\))*?)`

func parseStep(text string) (*step, error) {
	var before, after []string
	for line := range strings.SplitSeq(text, "\n") {
		if line == "" || !strings.Contains("-+ ", line[:1]) {
			return nil, fmt.Errorf("the line %q of a step has to begin with -, + or a space", line)
		}
		if line[0] != '+' {
			before = append(before, strings.TrimSpace(line[1:]))
		}
		if line[0] != '-' {
			after = append(after, line[1:])
		}
	}
	if before == nil {
		return &step{text: text, new: strings.Join(after, "\n") + "\n"}, nil
	}

	old := strings.Join(before, "\n")
	pattern := regexp.MustCompile(`[ \t]+`).ReplaceAllLiteralString(regexp.QuoteMeta(old), `[ \t]+`)
	pattern = strings.NewReplacer("\n", `\n[ \t]*`, "…", ellipsis).Replace(pattern)
	// The first and the last group keep what surrounds the match. A hyphen counts as part of a word, so that a step for
	// --lane leaves --lane-size alone.
	start, end := `()`, `()`
	switch {
	case strings.HasSuffix(old, "…"):
		end = `($)`
	case regexp.MustCompile(`\w$`).MatchString(old):
		end = `($|[^\w-])`
	}
	template := strings.ReplaceAll(strings.Join(after, "\n"), "$", "$$")
	switch {
	case len(before) != 1 || len(after) != 1:
		start = `^([ \t]*)`
		template = strings.ReplaceAll(template, "\n", "\n${1}")
	case regexp.MustCompile(`^\w`).MatchString(old):
		start = `(^|[^\w-])`
	}
	ellipses := strings.Count(old, "…")
	for i := range ellipses {
		template = strings.Replace(template, "…", fmt.Sprintf("${%d}", i+2), 1)
	}
	template = fmt.Sprintf("${1}%s${%d}", template, ellipses+2)
	return &step{text: text, old: regexp.MustCompile("(?m)" + start + pattern + end), new: template}, nil
}

// apply returns Go code or a command line after the steps.
func (all steps) apply(text string) string {
	for _, s := range all {
		if s.old != nil && s.old.MatchString(text) {
			text, s.matched = s.old.ReplaceAllString(text, s.new), true
		}
	}
	return text
}

// applyToReceivers returns a receivers file after the steps.
func (all steps) applyToReceivers(text string) string {
	for _, s := range all {
		if s.old == nil {
			text, s.matched = s.new+text, true
		} else {
			text = steps{s}.apply(text)
		}
	}
	return text
}

// unmatched returns the steps that haven't applied to anything so far.
func (all steps) unmatched() (texts []string) {
	for _, s := range all {
		if !s.matched {
			texts = append(texts, s.text)
		}
	}
	return texts
}
