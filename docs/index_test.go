package docs_test

import (
	"strings"
	"testing"
)

// A reader finds each page in two clicks: the README links to the index, and the index to each page.
func TestIndex(t *testing.T) {
	t.Parallel()
	const (
		readme, index        = "../README.md", "README.md"
		mostPages, mostLinks = 45, 30
	)
	all := pages(t)

	if !strings.Contains(all[readme], "](docs/README.md)") {
		t.Error("the README does not link to the index")
	}
	if n := len(link.FindAllString(all[readme], -1)); n > mostLinks {
		t.Errorf("the README has %d links, want at most %d", n, mostLinks)
	}

	linked := map[string]bool{index: true}
	for _, found := range link.FindAllStringSubmatch(all[index], -1) {
		linked[found[1]] = true
	}
	count := 0
	for path := range all {
		if strings.HasPrefix(path, "../") {
			continue
		}
		count++
		if !linked[path] {
			t.Errorf("docs/README.md does not link to %s", path)
		}
	}
	if count > mostPages {
		t.Errorf("the manual has %d pages, want at most %d", count, mostPages)
	}
}
