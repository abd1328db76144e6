package manual_test

import (
	"os"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/cli"
)

// asBridge is a variable that makes the test binary run a command instead of tests.
const asBridge = "WAYBILL_DOCS_AS_BRIDGE"

func TestMain(m *testing.M) {
	if os.Getenv(asBridge) != "" {
		os.Exit(cli.Main(waybill.NewRegistry("")))
	}
	os.Exit(m.Run())
}
