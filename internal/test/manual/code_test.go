// Package manual_test checks the code, the links and the figures of the manual in docs.
package manual_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/snippets"
)

// These are the folders of the repository and of the manual.
const (
	repository = "../../../"
	docs       = repository + "docs/"
)

// pages returns the text of each page by its path relative to docs.
func pages(t *testing.T) map[string]string {
	t.Helper()
	pages := map[string]string{}
	for _, pattern := range []string{repository + "*.md", repository + "bench/*.md", docs + "*.md", docs + "*/*.md"} {
		paths, err := filepath.Glob(pattern)
		if err != nil || len(paths) == 0 {
			t.Fatalf("no page matches %s: %v", pattern, err)
		}
		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			name, err := filepath.Rel(docs, path)
			if err != nil {
				t.Fatal(err)
			}
			pages[name] = string(text)
		}
	}
	return pages
}

var yamlBlock = regexp.MustCompile("(?ms)^```yaml\n(.*?)^```$")

// All YAML blocks must be valid files for --receivers.
func TestReceiverFiles(t *testing.T) {
	t.Parallel()
	if err := snippets.Load(t, snippets.Blocks(pages(t), "yaml")); err != nil {
		t.Error(err)
	}
}

var (
	link    = regexp.MustCompile(`\]\(([^)#\s]*)(?:#([^)\s]*))?\)`)
	heading = regexp.MustCompile("(?m)^#+ (.*)$")
	punct   = regexp.MustCompile("[^a-z0-9 _-]")
)

// anchors returns GitHub's anchors of the headings.
func anchors(page string) (anchors []string) {
	for _, found := range heading.FindAllStringSubmatch(page, -1) {
		anchors = append(anchors, strings.ReplaceAll(punct.ReplaceAllString(strings.ToLower(found[1]), ""), " ", "-"))
	}
	return anchors
}

// All links to files and headings of this repository must work.
func TestLinks(t *testing.T) {
	t.Parallel()
	all := pages(t)
	for path, page := range all {
		for _, found := range link.FindAllStringSubmatch(page, -1) {
			target, anchor := found[1], found[2]
			if strings.Contains(target, "://") {
				continue
			}
			file := path
			if target != "" {
				file = strings.TrimPrefix(filepath.Join(filepath.Dir(path), target), "../docs/")
			}
			if _, err := os.Stat(docs + file); err != nil {
				t.Errorf("%s: the link %s has no target", path, target)
			} else if anchor != "" && !slices.Contains(anchors(all[file]), anchor) {
				t.Errorf("%s: %s has no heading #%s", path, file, anchor)
			}
		}
	}
}
