package cli

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/incidents"
)

// shell is the terminal of an operator during an incident.
type shell struct {
	*testing.T
	incident  incidents.Incident
	shop      *incidents.Shop
	namespace string // stands for the variable, which parallel tests can't set
}

// started is a command in the background.
type started struct {
	printed output
	done    chan struct{}
	stop    func() (status int)
}

func (sh *shell) start(reg *waybill.Registry, args []string) *started {
	command := &started{done: make(chan struct{})}
	a := newApp("bridge", reg)
	a.namespace = cmp.Or(sh.namespace, a.namespace)
	a.root.SetIn(strings.NewReader(""))
	a.root.SetOut(&command.printed)
	a.root.SetErr(&command.printed)
	ctx, cancel := context.WithCancel(context.Background())
	var status int
	go func() {
		defer close(command.done)
		status = a.execute(ctx, slices.Concat([]string{"--store=" + sh.shop.URL, "--log-level=warn"}, args))
	}()
	command.stop = sync.OnceValue(func() int {
		cancel()
		<-command.done
		return status
	})
	return command
}
