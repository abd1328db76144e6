//go:build system || soak

package manual_test

import (
	"regexp"
	"testing"

	"github.com/waybill-go/waybill/internal/test/snippets"
)

var goBlock = regexp.MustCompile("(?ms)^```go\n(.*?)^```$")

// All blocks of Go code must compile. Blocks without a package clause can use the names and
// imports of testdata/names.go, and the declarations of earlier blocks on their page.
func TestCode(t *testing.T) {
	t.Parallel()
	if err := snippets.Compile(t, snippets.Blocks(pages(t), "go"), textOf(t, "testdata/names.go")); err != nil {
		t.Error(err)
	}
}
