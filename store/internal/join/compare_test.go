package join

import (
	"context"
	"testing"

	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/test/bubble"
)

// restarting is a pool whose server has each of these identities in turn.
type restarting struct{ servers []string }

func (p *restarting) Locate(context.Context) (port.Place, error) {
	place := port.Place{Database: "shop", Server: p.servers[0]}
	p.servers = p.servers[1:]
	return place, nil
}

func TestARestartDuringAComparisonIsNotRemembered(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := Finder{Pool: &restarting{[]string{"before", "after"}}}
		stores := &restarting{[]string{"after", "after"}}
		for i, wantSame := range []bool{false, true, true} {
			own, other, err := f.locate(t.Context(), stores)
			if err != nil || (own == other) != wantSame {
				t.Errorf("comparison %d: got %v and %v, %v", i+1, own, other, err)
			}
		}
	})
}
