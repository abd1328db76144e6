package asynq

import (
	"slices"
	"sync"
)

// pendingOutcomes lets a handler free its slot before its outcome is recorded. A program may end
// when Server.Shutdown returns, which waits only for handlers. So the last handler that leaves
// waits for all outcomes, or until another one has entered.
type pendingOutcomes struct {
	mu       sync.Mutex
	handlers int
	open     []<-chan struct{} // each is closed when its outcome is recorded
	relieved chan struct{}     // of the handler that waits
}

func (p *pendingOutcomes) enter() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.handlers++
	if p.relieved != nil {
		close(p.relieved)
		p.relieved = nil
	}
}

// leave returns when the handler may return. The end of the worker limits the wait.
func (p *pendingOutcomes) leave(recorded <-chan struct{}) {
	open, relieved := p.handOver(recorded)
	for _, recorded := range open {
		select {
		case <-recorded:
		case <-relieved:
			return
		}
	}
}

// handOver returns the outcomes that the handler has to wait for.
func (p *pendingOutcomes) handOver(recorded <-chan struct{}) (open []<-chan struct{}, relieved <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if recorded != nil {
		p.open = append(slices.DeleteFunc(p.open, isClosed), recorded)
	}
	p.handlers--
	if p.handlers > 0 {
		return nil, nil
	}
	p.relieved = make(chan struct{})
	return slices.Clone(p.open), p.relieved
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
