package declare

import (
	"go.yaml.in/yaml/v4"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/limit"
	"github.com/waybill-go/waybill/internal/text/parse"
)

// flow reads order and limits. It repeats the checks of the registry, because those name Go's fields.
func (s *section) flow() *waybill.Flow {
	inner := s.inner("flow", "{by: customer.id, ordered: true}")
	if inner == nil {
		return nil
	}
	by := inner.keyPath()
	flow := &waybill.Flow{
		Ordered: inner.boolean("ordered"), SkipFailed: inner.boolean("skip_failed"),
		Limit: inner.limit("limit"), PerKey: inner.limit("per_key"),
	}
	inner.finish()
	const needsKey = "this needs a key: add its path in the payload, as in by: customer.id"
	switch {
	case inner.has("by"):
		flow.Key = keyAt(by, flow.Ordered, s.carrier())
	case flow.Ordered:
		inner.fail("ordered", needsKey)
	case inner.has("per_key"):
		inner.fail("per_key", needsKey)
	}
	if flow.SkipFailed && !flow.Ordered {
		inner.fail("skip_failed",
			"only an ordered receiver can skip failed deliveries: add ordered: true, or remove the field")
	}
	if flow.Ordered && flow.PerKey.Concurrency > 1 {
		inner.fail("per_key", "an ordered key runs one delivery at a time: remove its concurrency of %d",
			flow.PerKey.Concurrency)
	}
	if flow.Ordered && s.has(renamedFrom) {
		s.fail(renamedFrom, "order does not hold between two keys: "+
			"let the deliveries of the former key end, and remove the field")
	}
	return flow
}

func (s *section) limit(name string) waybill.Limit {
	inner := s.inner(name, "{concurrency: 20, rate: 100/s}")
	if inner == nil {
		return waybill.Limit{}
	}
	concurrency := inner.count("concurrency")
	rate, _ := valueOf(inner, "rate", parse.PositiveRate)
	burst := inner.count("burst")
	inner.finish()
	inner.checkLimit("concurrency", limit.Limit{Concurrency: concurrency})
	if burst > 0 && !inner.has("rate") {
		inner.fail("burst", "this needs a rate: add one, as in rate: 100/s")
	} else if inner.checkLimit("rate", limit.Limit{Rate: rate}) {
		inner.checkLimit("burst", limit.Limit{Rate: rate, Burst: burst})
	}
	return waybill.Limit{Concurrency: concurrency, Rate: rate, Burst: burst}
}

// checkLimit reports an impossible limit as a mistake in the field.
func (s *section) checkLimit(name string, l limit.Limit) (ok bool) {
	err := l.Check()
	if err != nil {
		s.fail(name, "%v", err)
	}
	return err == nil
}

// inner returns the section in a field, or nil if it is absent or wrong.
func (s *section) inner(name, example string) *section {
	node := s.take(name)
	if node == nil {
		return nil
	}
	if node.Kind != yaml.MappingNode || len(node.Content) == 0 {
		s.fail(name, "this has no fields: write %s", example)
		return nil
	}
	return s.section(node, s.path+name+".")
}
