package secrets

import "testing"

func TestHideCopies(t *testing.T) {
	t.Parallel()
	const payload = `{"card":"4111-1111","total":12345,"age":42,"name":"Jörg Li","city":"北京","token":"abcdefghijkl",
		"note":"first\nsecond","file":"C:\\temp\\plan","bytes":"eyJwaW4iOiI5ODc2In0=","seen":{"ann@shop.test":[1]}}`
	for text, want := range map[string]string{
		"POST https://crm.example: 503 Service Unavailable": "POST https://crm.example: 503 Service Unavailable",
		"the field total is missing: exit status 1":         "the field total is missing: exit status 1",
		`parsing time "4111-1111": cannot parse "1111"`:     `parsing time "[hidden]": cannot parse "[hidden]"`,
		"cannot unmarshal number 12345 into int8":           "cannot unmarshal number [hidden] into int8",
		`422: {"age":42}`: `422: {"[hidden]}`,
		`no J\u00f6rg Li, nor J%C3%B6rg+Li, nor JÖRG`: "no [hidden], nor [hidden], nor [hidden]",
		"城市北京不存在":                                     "城市[hidden]不存在",
		"got abcd… or …jkl or idabcdefghijkl":         "got [hidden]… or …[hidden] or [hidden]",
		`got "first\nsecond"`:                         `got "[hidden]"`,
		`open C:\temp\plan or "C:\\temp\\plan"`:       `open [hidden] or "[hidden]"`,
		"9876 is wrong for ann@shop.test":             "[hidden] is wrong for [hidden]",
		"401: Bearer s3cr3t has expired":              "401: [hidden] has expired",
	} {
		if got := HideCopies(text, payload, "Bearer s3cr3t"); got != want {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
	}
}
