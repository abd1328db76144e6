//go:build system || soak

package behaviour

import (
	"flag"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/release"
	"github.com/waybill-go/waybill/internal/test/soak"
)

var (
	oldCommits = flag.String("old", comparedReleases(), "the commits to compare with, separated by commas")
	newCommit  = flag.String("new", release.Checkout, "the commit to compare with them")
)

func comparedReleases() string {
	if soak.Full {
		return strings.Join(releases, ",")
	}
	return releases[0]
}

func TestBehaviour(t *testing.T) {
	builds := buildAll(t, append([]string{*newCommit}, strings.Split(*oldCommits, ",")...)...)
	var all subtests
	defer all.Wait()
	if soak.Full {
		all.run(t, "proof", prove) // as a test of its own, it would add five minutes of waiting
	}
	for _, place := range places {
		all.run(t, place, func(t *testing.T) { compare(t, place, builds) })
	}
}

// compare plays the scenarios of a place, and compares the first build with each of the others.
func compare(t *testing.T, place string, builds []build) {
	var intentions []intention
	if *newCommit == release.Checkout {
		intentions = intended
	}
	servers := serversOf(t, place)
	var scenarios subtests
	defer scenarios.Wait()
	scenarios.SetLimit(max(1, programsPerPlace/len(builds)))
	for _, c := range scenariosOf(place) {
		if c.soakOnly && !soak.Full {
			continue
		}
		scenarios.run(t, c.name, func(t *testing.T) {
			seen := playAll(t, c, servers, builds)
			for i, old := range builds[1:] {
				if text := verdict(place+"/"+c.name, old.commit, seen[i+1], seen[0], intentions); text != "" {
					t.Errorf("%sTo see the logs and facts of both sides, run:\n"+
						"    eval \"$(make -s services)\"\n"+
						"    go test -count=1 -tags soak ./internal/test/behaviour -v -run %s -old %s -new %s",
						text, t.Name(), old.commit, *newCommit)
				}
			}
		})
	}
}
