package files

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"
)

// countUnit says what the numbers of a series mean. If it is zero, each is the number of jobs in its row's interval.
type countUnit struct {
	per     time.Duration // set for a rate
	window  time.Duration // that a query has averaged over
	isTotal bool
	isGuess bool // a name such as "enqueued" fits a rate just as well
}

func (u countUnit) String() string {
	switch {
	case u.isTotal:
		return "a running total of jobs"
	case u.per == time.Second:
		return "jobs per second"
	case u.per > 0:
		return "jobs per " + short(u.per)
	}
	return "the jobs of each interval"
}

var (
	// query matches PromQL such as sum by (queue) (rate(jobs_total{queue="mail"}[5m])), once its labels are removed.
	query      = regexp.MustCompile(`\b(i?rate|increase)\([\w:]*\[([^\]]+)\]\)`)
	arithmetic = regexp.MustCompile(`[-+*/]|\b(avg|min|max|count|topk|histogram_quantile)\b`)
	labelSets  = regexp.MustCompile(`\{[^}]*\}`)

	rateName  = regexp.MustCompile(`(?i)(?:/ ?|\bper )(s|sec|second|m|min|minute|h|hr|hour)\b`)
	perSecond = regexp.MustCompile(`\b([rqtm]ps|publish rate)\b`) // Amazon MQ has a PublishRate

	numberName   = regexp.MustCompile(`\b(count|cnt|n|num|number)\b`)
	sumStatistic = regexp.MustCompile(`\bSum (\d+)\b`)
	totalName    = regexp.MustCompile(`\b(total|cumulative|counter)\b`)
	// lengthName matches the gauges of Asynq, RabbitMQ, Amazon MQ and SQS. Despite its name, Asynq's enqueued_total is one.
	lengthName = regexp.MustCompile(`\b(depth|size|length|backlog|pending|ready|unack\w*|visible|consumers?|lag|latency)\b|` +
		`asynq tasks enqueued total|\bqueue messages$`)
	finishedName = regexp.MustCompile(`\b(processed|complet|finish|deliver(ed)?\b|ack|consumed|deleted|succe)`)
)

// namedRate returns the time in a name such as jobs/s or "Messages per minute", or 0.
func namedRate(name string) time.Duration {
	if perSecond.MatchString(wordsOf(name)) {
		return time.Second
	}
	for _, text := range []string{name, wordsOf(name)} {
		if unit := rateName.FindStringSubmatch(text); unit != nil {
			return unitOf(strings.ToLower(unit[1]))
		}
	}
	return 0
}

// summedPeriod returns the period in a full label such as "NumberOfMessagesSent Sum 60", or 0 if that can't be a sum of new jobs.
func summedPeriod(label string) time.Duration {
	sum, words := sumStatistic.FindStringSubmatch(label), wordsOf(label)
	if sum == nil || lengthName.MatchString(words) || finishedName.MatchString(words) || runName.MatchString(words) {
		return 0
	}
	return unitOf(sum[1] + "s")
}

// findUnit works out what the numbers mean. A wrong guess can be off by a factor of 60 or more, so it asks unless the
// name and the numbers agree.
func (s *series) findUnit(chosen string, isCloudWatch bool) (u countUnit, err error) {
	name := s.metric()
	call := query.FindStringSubmatch(name)
	if call != nil && call[1] != "irate" {
		u.window = unitOf(call[2])
	}
	if chosen != "" {
		u.per, u.isTotal = unitOf(chosen), chosen == runningTotal
		return u, nil
	}
	words, isQuery := wordsOf(name), strings.Contains(name, "[")
	rises, falls := s.changes()
	isCounter := strings.HasSuffix(strings.TrimRight(name, ")"), "_total") && !arithmetic.MatchString(name)
	isPlainQuery := call != nil && !arithmetic.MatchString(name)
	switch {
	case lengthName.MatchString(words) || name == "MessageCount":
		return u, fmt.Errorf("%s seems to have the length of a queue, which doesn't say how many jobs arrived: "+
			"export a count of new jobs, or pass --count-unit if it is one", s.title())
	case s.column.rateUnit != "" && s.column.rateUnit[0] != '/':
		return u, fmt.Errorf("the unit %s in %s is not clear: export the numbers without formatting, or pass --count-unit s "+
			"or --count-unit min if they are jobs per second or minute", s.column.rateUnit, s.title())
	case isPlainQuery && call[1] != "increase":
		u.per = time.Second
		return u, nil
	case isPlainQuery && (u.window > 0 || call[2] == "$__interval"):
		u.per = u.window
		return u, nil
	case !isQuery && cmp.Or(s.column.shownRate(), namedRate(name)) > 0:
		u.per = cmp.Or(s.column.shownRate(), namedRate(name))
		return u, nil
	case !isQuery && isCounter && 3*falls <= rises, !isQuery && totalName.MatchString(words) && rises >= 5 && 10*falls <= rises:
		u.isTotal = true
		return u, nil
	}
	mayBeTotal := isCounter || (rises >= 5 && 10*falls <= rises) || (totalName.MatchString(words) && 2*falls <= rises)
	// CloudWatch shows the average unless you choose the sum, and the average of single messages is 1.
	mayBeAverage := slices.ContainsFunc(s.points, func(p reading) bool { return p.value != math.Round(p.value) && !s.isRounded }) ||
		(isCloudWatch && !slices.ContainsFunc(s.points, func(p reading) bool { return p.value > 1 }))
	if !mayBeTotal && (s.column.summed > 0 || (countName.MatchString(words) && !mayBeAverage)) {
		u.isGuess = s.column.summed == 0 && !numberName.MatchString(words)
		return u, nil
	}
	return u, fmt.Errorf("the meaning of the numbers in %s is not clear: pass --count-unit with row if each is the number "+
		"of jobs in its interval, s or min for a rate, total for a running total, or none if each row is one job", s.title())
}

// countsFinished is false for a sum, which may have added the jobs that are waiting.
func (s *series) countsFinished() bool {
	return finishedName.MatchString(wordsOf(s.metric())) && !strings.Contains(s.metric(), "+")
}

// changes counts how often the numbers go up and down.
func (s *series) changes() (rises, falls int) {
	for i := 1; i < len(s.points); i++ {
		switch cmp.Compare(s.points[i].value, s.points[i-1].value) {
		case 1:
			rises++
		case -1:
			falls++
		}
	}
	return rises, falls
}
