//go:build soak

package main

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

func TestAllCases(t *testing.T) {
	c, err := parse(strings.Fields("--json --scale 0.002 --runs 1 --turn 200ms"))
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := run(t.Context(), c, &out, t.Output()); err != nil {
		t.Fatal(err)
	}
	var r report
	if err := json.Unmarshal(out.Bytes(), &r); err != nil || len(r.Sizes) != 8 || len(r.Capacity) != 4 || len(r.Databases) != 3 || len(r.Memory) != 5 || len(r.Keys) != 2 {
		t.Fatalf("the report is incomplete: %v: %s", err, &out)
	}
	for _, c := range r.Sizes {
		for _, s := range []sized{c.Usual, c.Large} {
			if min(s.Process, s.Redis, s.Buffers, s.WAL) <= 0 || s.Postgres == 0 {
				t.Errorf("%s lacks a cost: %+v", c.Case, s)
			}
		}
	}
}
