package named

import (
	"slices"
	"testing"
)

func TestNamesBecomeNumbers(t *testing.T) {
	const text = `SELECT @id::bigint, @ids, 'a@id''@x', "@y", tags @> @key_1 -- it's @z` + "\n, @id"
	for dialect, want := range map[*Dialect]string{
		Postgres: `SELECT $1::bigint, $2, 'a@id''@x', "@y", tags @> $3 -- it's @z` + "\n, $1",
		SQLite:   `SELECT ?1::bigint, ?2, 'a@id''@x', "@y", tags @> ?3 -- it's @z` + "\n, ?1",
	} {
		for id := range 2 { // the second call finds the text
			got, values, err := dialect.Bind(text, []any{Args{"key_1": nil, "ids": "@id"}, Args{"id": id}})
			if err != nil || got != want || !slices.Equal(values, []any{id, "@id", nil}) {
				t.Errorf("got %s with %v: %v\nwant %s", got, values, err, want)
			}
		}
	}
}

func TestNumberedParametersStay(t *testing.T) {
	for _, args := range [][]any{nil, {1, "a"}} {
		got, values, err := Postgres.Bind(`SELECT $1, @a`, args)
		if err != nil || got != `SELECT $1, @a` || !slices.Equal(values, args) {
			t.Errorf("got %s with %v: %v", got, values, err)
		}
	}
}

func TestMistakesAreNamed(t *testing.T) {
	for want, args := range map[string][]any{
		"the parameter @b has no value":               {Args{"a": 1, "c": 2}},
		"there are 3 values for the parameters [a b]": {Args{"a": 1, "b": 2, "c": 3}},
		"there are 4 values for the parameters [a b]": {Args{"a": 1, "b": 2}, Args{"a": 3, "b": 4}},
		"some values have names and others have none": {Args{"a": 1, "b": 2}, 3},
	} {
		if _, _, err := SQLite.Bind(`SELECT @a, @b`, args); err == nil || err.Error() != want {
			t.Errorf("%v: got %v, want %s", args, err, want)
		}
	}
}
