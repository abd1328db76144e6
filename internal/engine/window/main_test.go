package window

import (
	"flag"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	if err := flag.Set("rapid.seed", "1"); err != nil { // the command line can choose another one
		panic(err)
	}
	goleak.VerifyTestMain(m)
}
