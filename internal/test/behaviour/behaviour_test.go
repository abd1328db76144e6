//go:build system || soak

package behaviour

import (
	"testing"

	"github.com/waybill-go/waybill/internal/test/release"
	"github.com/waybill-go/waybill/internal/test/soak"
)

func TestBehaviour(t *testing.T) {
	old, current := buildAt(t, release.Last), buildAt(t, release.Checkout)
	var all subtests
	defer all.Wait()
	all.run(t, "proof", func(t *testing.T) { prove(t, old, current) })
	for _, place := range places {
		all.run(t, place, func(t *testing.T) { compare(t, place, old, current) })
	}
}

// compare plays the scenarios of a place with both builds.
func compare(t *testing.T, place string, old, current build) {
	servers := serversOf(t, place)
	var scenarios subtests
	defer scenarios.Wait()
	scenarios.SetLimit(programsPerPlace / 2)
	for _, c := range scenariosOf(place) {
		if c.soakOnly && !soak.Full {
			continue
		}
		scenarios.run(t, c.name, func(t *testing.T) {
			was, now := playBoth(t, c, servers, old, current)
			if text := verdict(place+"/"+c.name, was, now, intended); text != "" {
				t.Errorf("%sTo see the logs and facts of both sides, run:\n"+
					"    eval \"$(make -s services)\"\n"+
					"    go test -count=1 -tags soak ./internal/test/behaviour -v -run %s", text, t.Name())
			}
		})
	}
}
