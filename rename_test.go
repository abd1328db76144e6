package waybill_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
)

func TestWrongRenamesAndRetentions(t *testing.T) {
	t.Parallel()
	for want, declare := range map[string]func(*waybill.Registry){
		"declare it first":         func(reg *waybill.Registry) { reg.Rename("older", "unknown") },
		"name its newest key":      func(reg *waybill.Registry) { reg.Rename("older", "old") },
		"the former key is in use": func(reg *waybill.Registry) { reg.Rename("new", "new") },
		"the former key is empty":  func(reg *waybill.Registry) { reg.Rename("", "new") },
		"the key is used twice":    func(reg *waybill.Registry) { reg.Add(*reg.Receiver("old")) },
		"is declared twice":        func(reg *waybill.Registry) { reg.SetRetention("x", time.Hour, waybill.WhenSettled) },
		"use succeeded or settled": func(reg *waybill.Registry) { waybill.Declare[int](reg, "y", waybill.EventOptions{Delete: "now"}) },
	} {
		reg := waybill.NewRegistry("shop")
		reg.Add(waybill.Receiver{Key: "new", Event: "x", Run: func(context.Context, *waybill.Delivery) error { return nil }})
		reg.Rename("old", "new")
		waybill.Declare[string](reg, "x", waybill.EventOptions{Delete: waybill.WhenSucceeded})
		declare(reg)
		if err := reg.Err(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
