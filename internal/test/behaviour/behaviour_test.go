//go:build system || soak

package behaviour

import (
	"flag"
	"slices"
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

// playableBy leaves out the builds that are too old for a scenario, or all of them if the first one is.
func (c scenario) playableBy(builds []build) []build {
	isTooOld := func(b build) bool { return c.needs10 && b.before10 }
	if isTooOld(builds[0]) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(builds), isTooOld)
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
		builds := c.playableBy(builds)
		if len(builds) < 2 || (c.soakOnly && !soak.Full) {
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
