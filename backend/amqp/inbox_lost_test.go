package amqp

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

func TestWhenAStandbyEnds(t *testing.T) {
	t.Parallel()
	const longest, never = 90, -1
	var (
		ended     = counted{Consumers: 1}
		kept      = counted{Consumers: 1, Hold: keptFor}
		silent    = counted{Consumers: 1, Hold: longest * time.Second}
		abandoned = counted{Consumers: 1, Reader: "killed", Hold: longest * time.Second}
	)
	always := func(messages, consumers int) func(int) amqp.Queue {
		return func(int) amqp.Queue { return amqp.Queue{Messages: messages, Consumers: consumers} }
	}
	for name, c := range map[string]struct {
		counted counted
		queue   func(second int) amqp.Queue
		want    int
	}{
		"an unused queue":                   {counted{}, always(0, 0), 0},
		"another consumer":                  {counted{}, always(50, 1), never},
		"another one beside a lost one":     {ended, always(50, 2), never},
		"a killed replica":                  {abandoned, always(50, 0), 0},
		"a killed node":                     {ended, always(50, 1), untakenTicks + 1},
		"a killed node of RabbitMQ 4.3":     {kept, always(50, 1), 61},
		"a killed node and no messages":     {ended, always(0, 1), never},
		"a frozen node":                     {silent, always(50, 1), longest + 1},
		"a replica that died with its node": {abandoned, always(50, 1), longest + 1},
		"another one in its place":          {abandoned, always(0, 1), never},
		"another one after a reconnect":     {silent, always(0, 1), never},
		"another one with a backlog": {abandoned, func(second int) amqp.Queue {
			return amqp.Queue{Messages: 1000 - second/2, Consumers: 1}
		}, never},
		"an election": {ended, func(second int) amqp.Queue {
			if second < 20 {
				return amqp.Queue{}
			}
			return amqp.Queue{Messages: 50, Consumers: 1}
		}, 20 + untakenTicks + 1},
		"a consumer that leaves": {counted{Consumers: 2}, func(second int) amqp.Queue {
			if second < 2 {
				return amqp.Queue{Messages: 50, Consumers: 2}
			}
			return amqp.Queue{Messages: 50, Consumers: 1}
		}, 2 + untakenTicks + 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				seen, got := standby{longest: longest * time.Second}, never
				for second := 0; second < 600 && got == never; second++ {
					if seen.note(c.queue(second), c.counted); seen.isFree() {
						got = second
					} else if c.want != never && seen.trouble(time.Second) != nil {
						t.Fatalf("after %d s, it blames another consumer", second)
					}
					time.Sleep(time.Second)
				}
				if got != c.want || (got == never && seen.trouble(time.Minute) == nil) {
					t.Errorf("it ends after %d s, want %d; its trouble is %v", got, c.want, seen.trouble(time.Minute))
				}
			})
		})
	}
}

func TestNewerServersKeepTheMessagesOfALostNode(t *testing.T) {
	t.Parallel()
	for version, want := range map[any]time.Duration{"3.10.8": 0, "4.2.5": 0, "4.3.0": keptFor, "4.10.1": keptFor, "5.0.0": keptFor, nil: keptFor} {
		if got := holdAfterLoss(amqp.Table{"version": version}); got != want {
			t.Errorf("version %v keeps them for %s, want %s", version, got, want)
		}
	}
}

type connectedTo struct {
	net.Conn
	addr net.Addr
}

func (c connectedTo) RemoteAddr() net.Addr { return c.addr }

func TestAFailedDialDoesNotShowThatANodeHasEnded(t *testing.T) {
	t.Parallel()
	invalid := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1 << 16}
	r := &inboxReader{session: &session{socket: newSocket(connectedTo{addr: invalid})}}
	if r.socket.isHungUp.Store(true); r.hasNodeEnded(t.Context()) {
		t.Error("it takes an error other than a refusal for the node's end")
	}
}
