package main

import (
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	waybillasynq "github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/test/behaviour"
)

// newer is the part of the program that older releases lack. Before 0.10.0, a build tag leaves out since_0_10.go, so this
// stays nil, and the test doesn't play the scenarios that use it.
var newer interface {
	cancel(error) error
	snooze(time.Duration) error
	unavailable(error) error
	expire(*waybill.Options, time.Duration)
	newServer(*waybillasynq.Outbox, asynq.RedisConnOpt, asynq.Config) *asynq.Server
	onMany(reg *waybill.Registry, name string, options waybill.Options, o behaviour.Options, r *receiver)
	// watch sets the worker's hooks, and its quarantine if the scenario asks for it.
	watch(*bridge.Options, behaviour.Config, *receiver)
}
