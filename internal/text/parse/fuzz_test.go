package parse

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/spellings"
)

func texts[T comparable](kind spellings.Kind[T]) []string {
	return slices.Concat(slices.Sorted(maps.Keys(kind.Right)), slices.Sorted(maps.Keys(kind.Wrong)))
}

var seeds = slices.Concat(texts(spellings.Durations), texts(spellings.Times), texts(spellings.Rates),
	texts(spellings.Counts), texts(spellings.Shares), texts(spellings.Booleans), texts(spellings.Headers))

func FuzzReaders(f *testing.F) {
	for _, seed := range seeds {
		f.Add(seed)
	}
	f.Fuzz(checkReaders)
}

// TestSplicedSpellings is a short run of FuzzReaders that always has the same inputs.
func TestSplicedSpellings(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		a, b := seeds[random.IntN(len(seeds))], seeds[random.IntN(len(seeds))]
		checkReaders(t, a[:random.IntN(len(a)+1)]+b[random.IntN(len(b)+1):])
	}
}

func checkReaders(t *testing.T, text string) {
	agree(t, text, Duration, time.ParseDuration)
	agree(t, text, Int, strconv.Atoi)
	agree(t, text, Bool, strconv.ParseBool)
	agree(t, text, Seconds, Duration)
	agree(t, text, Share, Float)
	agree(t, text, Rate, PositiveRate)
	if at, _ := Time(text); at.Year() >= 0 && at.Year() <= 9999 {
		agree(t, text, Time, func(text string) (time.Time, error) {
			at, err := time.Parse(time.RFC3339, text)
			return at.UTC(), err
		})
	}
	_, noTime := Time(text)
	if at, err := Since(text, spellings.Moment); err == nil && noTime != nil && at.After(spellings.Moment) {
		t.Errorf("since %q is in the future: %s", text, at)
	}
	if wait, _ := RetryAfter(text, "", spellings.Moment); wait < 0 {
		t.Errorf("Retry-After %q is %s", text, wait)
	}
	if headers, err := Headers(text); err == nil && (len(headers) == 0 || slices.ContainsFunc(headers, func(p Pair) bool { return p.Name == "" })) {
		t.Errorf("the headers of %q are %q", text, headers)
	}
	if url, err := URLOptions(text, nil); err != nil || url != text {
		t.Errorf("the URL %q became %q, %v", text, url, err)
	}
}

// agree checks that read includes a stricter reader, and that it reads its own result.
func agree[T comparable](t *testing.T, text string, read, strict func(string) (T, error)) {
	t.Helper()
	got, err := read(text)
	if want, refused := strict(text); refused == nil && len(text) <= maxLength && (err != nil || got != want) {
		t.Errorf("%q is %v, %v; want %v", text, got, err, want)
	}
	if again, refused := read(fmt.Sprint(got)); err == nil && (refused != nil || again != got) {
		t.Errorf("%q is %v, and that is %v, %v", text, got, again, refused)
	}
}
