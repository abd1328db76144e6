//go:build soak

package main

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

func TestAllCases(t *testing.T) {
	t.Run("postgres", func(t *testing.T) { testAllCases(t, "", 102) })
	t.Run("mysql", func(t *testing.T) { testAllCases(t, "--mysql", 77) })
}

func testAllCases(t *testing.T, flags string, figures int) {
	b, err := parse(strings.Fields("--json --scale 0.005 --runs 1 " + flags))
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := b.run(t.Context(), &out, t.Output()); err != nil {
		t.Fatal(err)
	}
	var report []result
	if err := json.Unmarshal(out.Bytes(), &report); err != nil || len(report) != figures {
		t.Fatalf("the report has %d figures: %v: %s", len(report), err, &out)
	}
	for _, r := range report {
		if r.Value <= 0 || r.Base <= 0 {
			t.Errorf("a figure is missing: %+v", r)
		}
		// docs/concurrency-and-rates.md states the one limit of that promise.
		isStatedLimit := strings.HasPrefix(r.What, asynqOutbox) && strings.HasSuffix(r.What, "with a concurrency of 5")
		if r.Case == "hang" && r.Missed && !isStatedLimit {
			t.Errorf("hanging keys have stopped healthy ones: %+v", r)
		}
	}
}
