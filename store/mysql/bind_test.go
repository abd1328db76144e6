package mysql

import (
	"encoding/hex"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
)

// The server's side of this is tested by TestTextArrivesByteForByte.
func FuzzBind(f *testing.F) {
	for _, seed := range []string{"", "mail", `'; DROP TABLE t; --`, `\`, "?", "%s", "@now $1 waybill_event", "\xbf'", "\x00\n", "*/"} {
		f.Add(seed, seed)
	}
	// A literal has no byte with a meaning in any sql_mode or character set, or for the driver.
	literal := `_binary(?:'([ -&(->@-\[\]-~]+)'| X'([0-9a-f]*)')`
	form := regexp.MustCompile(`^SELECT ` + literal + `, ` + literal + `, \(FROM_BASE64\((\?|X'')\),` + literal + `\)$`)
	f.Fuzz(func(t *testing.T, declared, data string) {
		d := &database{shared: &shared{}}
		requests, err := d.bind(sqldb.Exec(`SELECT $1, @receivers, @rows`, name(declared),
			named.Args{"receivers": []string{declared}, "rows": [][]any{{data, expression{"%s", []any{name(declared)}}}}}))
		if err != nil || len(requests) != 1 {
			t.Fatalf("got %d requests and the error %v", len(requests), err)
		}
		parts := form.FindStringSubmatch(requests[0].text)
		if parts == nil {
			t.Fatalf("the statement has another form: %q", requests[0].text)
		}
		for _, i := range []int{1, 3, 6} {
			if decoded, _ := hex.DecodeString(parts[i+1]); parts[i]+string(decoded) != declared {
				t.Errorf("%q does not have the name %q", requests[0].text, declared)
			}
		}
		if want := slices.DeleteFunc([]string{data}, func(s string) bool { return s == "" }); !slices.Equal(requests[0].args, want) {
			t.Errorf("the parameters are %q, want %q", requests[0].args, want)
		}
	})
}

func FuzzBindText(f *testing.F) {
	for _, seed := range []string{"", "'", "@", "$", "@@", "$0 $2", "a;@v;", "waybill_event", "'' $1 'it''s'", "@now @visible"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		d := &database{shared: &shared{tablePrefix: "shop_"}}
		literal := "' " + strings.ReplaceAll(text, "'", "") + "'"
		requests, err := d.bind(sqldb.Exec(literal + " waybill_event"))
		if err != nil || len(requests) != 1 || requests[0].text != literal+" shop_event" {
			t.Errorf("the literal %q became %v, with the error %v", literal, requests, err)
		}
		requests, _ = d.bind(sqldb.Exec(strings.ReplaceAll(text, "?", ""), "data", named.Args{"v": []string{"a", "b"}}))
		for _, r := range requests {
			if strings.Count(r.text, "?") != len(r.args) {
				t.Errorf("%q has the parameters %q", r.text, r.args)
			}
		}
	})
}

func TestAReadOfOwnChangesNeedsTheConditionVisible(t *testing.T) {
	own := &database{shared: &shared{}, onlyWriter: 7}
	if _, err := own.bind(sqldb.Exec(`SELECT id FROM t`)); err == nil {
		t.Error("the view accepts a statement that reads the uncommitted rows of others")
	}
	requests, err := own.bind(sqldb.Exec(`SELECT id FROM t WHERE @visible`))
	if err != nil || requests[0].text != `SELECT id FROM t WHERE session_id = 7` {
		t.Errorf("got %v and the error %v", requests, err)
	}
}
