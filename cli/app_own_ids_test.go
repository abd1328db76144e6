package cli

import (
	"os"
	"regexp"
	"strings"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestOwnIDsInTheManual(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		page, err := os.ReadFile("../docs/firing.md")
		if err != nil {
			t.Fatal(err)
		}
		commands := regexp.MustCompile(`(?m)^    bridge (.*)$`).FindAllStringSubmatch(string(page), -1)
		if len(commands) == 0 {
			t.Fatal("the page has no commands")
		}
		for _, command := range commands {
			b := setup(t, oneReceiver)
			b.succeeds("fire", "order.placed", "--payload", "7", "--dedupe-key", "order-7", "--correlation-id", "request-1")
			want := "order.placed"
			if strings.HasPrefix(command[1], "cancel") {
				want = "cancelled: 1"
			}
			b.outputHas(command[1], want)
		}
	})
}
