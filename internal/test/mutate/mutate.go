// Package mutate gives fuzz tests a short run in every go test. The inputs are the same each time.
package mutate

import (
	"hash/crc32"
	"math/rand/v2"
	"strings"
	"testing"
)

// Fuzz calls check with the examples, and with runs changed copies of them. With go test -fuzz,
// they are the corpus.
func Fuzz(f *testing.F, runs int, examples []string, check func(t *testing.T, text string)) {
	for _, example := range examples {
		f.Add(example)
	}
	random := rand.New(rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(f.Name()))), 0))
	for range runs {
		text := examples[random.IntN(len(examples))]
		for range 1 + random.IntN(3) {
			text = change(random, text, examples[random.IntN(len(examples))])
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		defer func() {
			if t.Failed() {
				t.Logf("the input is %.2000q", text)
			}
		}()
		check(t, text)
	})
}

// tokens have a meaning in some format, or are at the edge of a range.
var tokens = append(strings.Fields(`" ' \ { } [ ] , : ; = & * # % @ ? / $ ${ << - . 0 -1 1e999 NaN null true %00 \ud800 \u0000 ü İ 📦
	2147483648 9223372036854775807 99999999999999999999`),
	" ", "\t", "\n", "\r", "\x00", "\x1b", "\xff", "\xff\xfe", "\uFEFF", "\u00a0", "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01")

func change(random *rand.Rand, text, other string) string {
	before, part, after := cut(random, text)
	switch random.IntN(8) {
	case 0:
		return before
	case 1:
		part = ""
	case 2:
		part = strings.Repeat(part, 2<<random.IntN(7))
	case 3:
		part = string([]byte{byte(random.IntN(256))}) + part[min(1, len(part)):]
	case 4:
		_, part, _ = cut(random, other)
	case 5:
		after = other[random.IntN(len(other)+1):]
	case 6:
		part = tokens[random.IntN(len(tokens))]
	case 7:
		part += tokens[random.IntN(len(tokens))]
	}
	return before + part + after
}

func cut(random *rand.Rand, text string) (before, part, after string) {
	from := random.IntN(len(text) + 1)
	to := min(len(text), from+1+random.IntN(8))
	return text[:from], text[from:to], text[to:]
}
