package manual_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/text/parse"
)

func TestExamplesOfValues(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		page, err := os.ReadFile(docs + "configuration.md")
		if err != nil {
			t.Fatal(err)
		}
		code := regexp.MustCompile("`[^`]+`")
		for kind, read := range map[string]parse.Translator{
			"duration": parse.ToGo(parse.Duration), "time": parse.ToGo(parse.Time), "rate": parse.ToGo(parse.Rate), "share": parse.ToGo(parse.Share),
			"whole number": parse.ToGo(parse.Int), "boolean": parse.ToGo(parse.Bool), "header": parse.ToGo(parse.Headers),
			"since": parse.ToGo(func(text string) (time.Time, error) { return parse.Since(text, time.Now()) }),
		} {
			_, row, found := strings.Cut(string(page), "\n| "+kind+" |")
			if !found {
				t.Fatalf("the page has no row for %s", kind)
			}
			for column, cell := range strings.Split(row, "|")[:2] {
				for _, example := range code.FindAllString(cell, -1) {
					if got, err := read(strings.Trim(example, "`")); (err == nil) != (column == 0) {
						t.Errorf("the %s %s is %s, %v", kind, example, got, err)
					}
				}
			}
		}
	})
}
