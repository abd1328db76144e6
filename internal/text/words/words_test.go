package words

import "testing"

func TestCount(t *testing.T) {
	for n, want := range map[int]string{0: "0 rows", 1: "1 row", 999: "999 rows", 1234567: "1,234,567 rows", -100: "-100 rows"} {
		if got := Count(n, "row", "rows"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
