package ability_test

import (
	"testing"

	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/internal/engine/ability"
)

type embeds struct{ backend.TaskBackend }

type unwraps struct {
	backend.TaskBackend
	inner backend.TaskBackend
}

func (u unwraps) Unwrap() backend.TaskBackend { return u.inner }

type ours struct {
	backend.TaskBackend
	backend.Depther
}

func (o ours) WrappedAdapter() backend.TaskBackend { return o.TaskBackend }

func TestHowFarEachFunctionLooks(t *testing.T) {
	q := local.New()
	hiding, hidingWrapper := ours{TaskBackend: q}, ours{TaskBackend: embeds{q}}
	type answers struct{ find, declared, own backend.Depther }
	for name, test := range map[string]struct {
		queue backend.TaskBackend
		want  answers
	}{
		"no queue":              {},
		"plain":                 {q, answers{q, q, q}},
		"embedded twice":        {&embeds{embeds{q}}, answers{find: q}},
		"embeds nothing":        {embeds{}, answers{}},
		"unwrapped":             {unwraps{inner: q}, answers{find: q, declared: q}},
		"refuses to unwrap":     {unwraps{TaskBackend: q}, answers{}},
		"ours":                  {hiding, answers{hiding, hiding, hiding}},
		"ours around a wrapper": {hidingWrapper, answers{find: hidingWrapper}},
	} {
		got := answers{
			ability.Find[backend.Depther](test.queue), ability.Declared[backend.Depther](test.queue), ability.Own[backend.Depther](test.queue),
		}
		if got != test.want {
			t.Errorf("%s: got %+v, want %+v", name, got, test.want)
		}
	}
}
