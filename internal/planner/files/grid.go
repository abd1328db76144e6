package files

import (
	"slices"
	"time"
)

// grid describes the gaps between the different times of a file. It is zero if there is only one time.
type grid struct {
	gaps      int
	usual     time.Duration // the median
	divisor   time.Duration // every gap is a multiple of it
	isRegular bool          // most gaps are the usual one, give or take the delay of a scrape
}

// A chart has at least this many steps, and Prometheus rarely scrapes more or less often than this.
const fewestGaps, shortestScrape, longestScrape = 4, 10 * time.Second, 2 * time.Minute

func (g grid) isOfChart() bool { return g.gaps >= fewestGaps && g.usual >= shortestScrape }

// gridOf needs sorted times.
func gridOf(times []time.Duration) (g grid) {
	var gaps []time.Duration
	for i := 1; i < len(times); i++ {
		if gap := times[i] - times[i-1]; gap > 0 {
			gaps = append(gaps, gap)
			for gap > 0 {
				g.divisor, gap = gap, g.divisor%gap
			}
		}
	}
	if g.gaps = len(gaps); g.gaps == 0 {
		return g
	}
	slices.Sort(gaps)
	g.usual = gaps[(len(gaps)-1)/2]
	from, _ := slices.BinarySearch(gaps, g.usual-g.usual/10)
	to, _ := slices.BinarySearch(gaps, g.usual+g.usual/10+1)
	g.isRegular = 4*(to-from) >= 3*len(gaps)
	return g
}
