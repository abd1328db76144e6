//go:build soak

package main

import (
	"bytes"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/bench/internal/suite"
)

func TestShortRun(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	code := suite.Run(t.Context(), strings.Fields("-cases rabbitmq -n 150 -runs 1"), &out, &out, forwarders...)
	if code != 0 || strings.Count(out.String(), "× watermill") != len(forwarders) {
		t.Errorf("exit code %d:\n%s", code, &out)
	}
}
