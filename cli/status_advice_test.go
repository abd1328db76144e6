package cli

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

// troubledShop has a store with the receiver crm, and the heartbeats of a relay and a worker.
type troubledShop struct {
	*testing.T
	store   store.Store
	reg     *waybill.Registry
	running []store.Process
}

func newTroubledShop(t *testing.T) *troubledShop {
	s := &troubledShop{T: t, reg: waybill.NewRegistry()}
	s.declare("crm", nil)
	s.store = sqlitetest.Memory(t, s.reg)
	lanes, receivers := []string{waybill.DefaultLane}, []string{"crm"}
	s.running = []store.Process{
		{ID: "host:1:aa", Kind: "relay", Lanes: lanes, Receivers: receivers, Queue: &store.QueueState{Receivers: receivers}},
		{ID: "host:2:bb", Kind: "worker", Lanes: lanes, Receivers: receivers, Slots: 10, Running: 3},
	}
	return s
}

func (s *troubledShop) declare(receiver string, flow *waybill.Flow) {
	run := func(context.Context, *waybill.Delivery) error { return nil }
	s.reg.Add(waybill.Receiver{Key: receiver, Event: "order", Run: run, Options: waybill.Options{Flow: flow}})
}

func (s *troubledShop) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *troubledShop) fire() {
	_, err := s.store.FireAll(s.Context(), waybill.Event{Name: "order", Payload: []byte("{}")})
	s.must(err)
}

// end ends the runs of a receiver's due deliveries.
func (s *troubledShop) end(receiver string, ack store.Ack) {
	request := store.ClaimRequest{Relay: "relay", Receivers: []string{receiver}, Limit: 100, Lease: time.Hour}
	rows, err := s.store.Claim(s.Context(), request)
	s.must(err)
	for _, row := range rows {
		taken, err := s.store.Take(s.Context(), "worker", []waybill.Message{row.Message})
		s.must(err)
		ack.Message = taken[0].Claim()
		_, err = s.store.Ack(s.Context(), []store.Ack{ack})
		s.must(err)
	}
}

// pass lets steps of time pass. In each one, the shop fires an event and crm ends its runs with the acks.
func (s *troubledShop) pass(steps int, length time.Duration, did store.Tally, acks ...store.Ack) {
	for range steps {
		s.fire()
		for _, ack := range acks {
			s.end("crm", ack)
		}
		did.Receiver = "crm"
		s.must(s.store.AddTally(s.Context(), []store.Tally{did}))
		s.must(s.store.Sample(s.Context()))
		time.Sleep(length)
		s.beat()
	}
}

func (s *troubledShop) beat() {
	for _, process := range s.running {
		s.must(s.store.Heartbeat(s.Context(), process))
	}
}

func (s *troubledShop) tenMinutes(did store.Tally, acks ...store.Ack) {
	s.pass(10, time.Minute, did, acks...)
}

func (s *troubledShop) pause(request store.PauseRequest) {
	request.Lane, request.By, request.Reason = waybill.DefaultLane, "ann", "a reason"
	_, err := s.store.Pause(s.Context(), request)
	s.must(err)
}

// Operators copy the commands of problems. Each incident makes the status advise another one.
func TestCommandsOfProblemsExist(t *testing.T) {
	t.Parallel()
	var (
		idle      store.Tally
		succeeded = store.Ack{Status: waybill.Succeeded}
		refused   = store.Ack{Status: waybill.Pending, Error: "connection refused"}
		failed    = store.Ack{Status: waybill.Failed, Error: "400 Bad Request"}
	)
	for want, incident := range map[string]func(s *troubledShop){
		"bridge run":           func(s *troubledShop) { s.running = nil; s.tenMinutes(idle) },
		"bridge relay":         func(s *troubledShop) { s.running = s.running[1:]; s.tenMinutes(idle) },
		"bridge worker":        func(s *troubledShop) { s.running = s.running[:1]; s.tenMinutes(idle) },
		"bridge status":        func(s *troubledShop) { s.running[0].Queue.Down = "refused"; s.tenMinutes(idle) },
		"bridge retry --now":   func(s *troubledShop) { s.tenMinutes(store.Tally{Retried: 5}, refused) },
		"bridge pause":         func(s *troubledShop) { s.tenMinutes(store.Tally{Failed: 5}, failed) },
		"bridge size":          func(s *troubledShop) { s.tenMinutes(store.Tally{Succeeded: 5, Expired: 5}, succeeded) },
		"bridge list --status": func(s *troubledShop) { s.pass(12, time.Minute, store.Tally{Succeeded: 50}, refused) },
		"bridge retry --receiver": func(s *troubledShop) {
			s.pass(1, time.Minute, idle, failed)
			s.tenMinutes(store.Tally{Succeeded: 1}, succeeded)
		},
		"bridge processes": func(s *troubledShop) {
			s.running[0].Queue.Polling = "too many connections"
			s.tenMinutes(store.Tally{Succeeded: 1}, succeeded)
		},
		"bridge running": func(s *troubledShop) {
			s.pause(store.PauseRequest{Receiver: "crm", For: time.Hour, Cause: store.SlotsHeld})
			s.tenMinutes(idle)
		},
		"bridge replay": func(s *troubledShop) {
			s.running[1].Receivers = []string{"crm", "new"}
			s.tenMinutes(store.Tally{Succeeded: 1}, succeeded)
			s.declare("new", nil)
		},
		"bridge cancel": func(s *troubledShop) {
			s.declare("ledger", &waybill.Flow{Ordered: true, Key: waybill.KeyOf(func(struct{}) string { return "acme" })})
			s.fire()
			s.fire()
			for range 5 { // one claim gets the first delivery, and a later one finds the key blocked
				s.end("ledger", failed)
				time.Sleep(time.Second)
			}
		},
		"bridge resume default": func(s *troubledShop) {
			s.pause(store.PauseRequest{})
			s.pass(1, 25*time.Hour, idle)
		},
		"bridge resume --receiver": func(s *troubledShop) {
			s.pause(store.PauseRequest{Receiver: "crm", For: time.Hour, Cause: store.Throttled})
			s.tenMinutes(idle)
		},
		"bridge list --limit": func(s *troubledShop) {
			s.pass(8*24, time.Hour, store.Tally{Succeeded: 10}, succeeded)
			time.Sleep(5 * time.Minute)
			s.beat()
		},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			var commands []string
			synctest.Test(t, func(t *testing.T) {
				s := newTroubledShop(t)
				incident(s)
				commands = s.advice()
			})
			if !slices.ContainsFunc(commands, func(command string) bool { return strings.HasPrefix(command, want) }) {
				t.Errorf("the status advises only %q", commands)
			}
			for _, command := range commands {
				if err := parseCommand(command); err != nil {
					t.Errorf("%s: %v", command, err)
				}
			}
		})
	}
}

// advice returns the commands of all problems, also those inside their texts.
func (s *troubledShop) advice() (commands []string) {
	report, err := ops.Status(s.Context(), s.store, nil)
	s.must(err)
	for _, problem := range report.Problems {
		commands = append(commands, strings.Split(problem.Fix, " && ")...)
		for _, quoted := range regexp.MustCompile("`(bridge [^`]*)`").FindAllStringSubmatch(problem.Text, -1) {
			commands = append(commands, quoted[1])
		}
	}
	return commands
}

// parseCommand returns the error of a command line with an unknown command, flag or argument.
func parseCommand(line string) error {
	args := regexp.MustCompile(`'[^']*'|\S+`).FindAllString(line, -1)[1:]
	cmd, rest, err := newApp("bridge", waybill.NewRegistry()).root.Find(args)
	if err != nil {
		return err
	}
	if err := cmd.ParseFlags(rest); err != nil {
		return err
	}
	return cmd.ValidateArgs(cmd.Flags().Args())
}
