// Package actionlog writes and searches the log of operators' actions. Its records are events named waybill.action.
package actionlog

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/feature/prune"
	"github.com/waybill-go/waybill/store"
)

// Write adds a record, in the transaction of its change. The record's first field has to be "action", because Find only
// looks there. label is the event's dedupe key, and can be empty.
func Write(ctx context.Context, in store.Store, record any, label string) error {
	return write(ctx, in, record, label, prune.ActionsKept)
}

// WriteRoutine is Write for a change that is part of a program's own transaction, such as the cancel of a reminder when an
// invoice is paid. There can be one for each request, so a year of those would bury what operators have done.
func WriteRoutine(ctx context.Context, in store.Store, record any, label string) error {
	return write(ctx, in, record, label, store.DefaultKeep)
}

func write(ctx context.Context, in store.Store, record any, label string, keep time.Duration) error {
	payload, err := json.Marshal(record)
	if err == nil {
		reg := in.Info().Registry
		declared := owners.DeclaredRetention(reg, stored.ActionEvent)
		recorded := owners.Of(in.Tables()).Records().RetentionOf(stored.ActionEvent, reg.Service())
		_, err = in.FireAll(ctx, waybill.Envelope{
			Event:     waybill.Event{Name: stored.ActionEvent, Payload: payload},
			DedupeKey: label, Keep: max(keep, declared.Keep, recorded.Keep),
		})
	}
	if err != nil {
		return fmt.Errorf("record who did it: %w", err)
	}
	return nil
}
