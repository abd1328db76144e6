package declare_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/declare"
	"github.com/waybill-go/waybill/internal/engine/quarantine"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
)

// A worker of another build ends a quarantine.
func TestACorrectedCommandMakesAnotherBuild(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		load := func(fields string) (build, digest string) {
			path, reg := filepath.Join(t.TempDir(), "receivers.yaml"), waybill.NewRegistry("shop")
			text := "receivers:\n- {key: pdf, event: order.placed, " + fields + "}\n"
			if err := errors.Join(os.WriteFile(path, []byte(text), 0o600), declare.Load(reg, path)); err != nil {
				t.Fatal(err)
			}
			guard, leave := quarantine.Join(sqlitetest.Memory(t, reg), "worker", slog.New(slog.DiscardHandler))
			defer leave()
			return guard.Report().Build, heartbeat.Digest(reg)
		}
		crashing, digest := load("exec: [echo, a]")
		for fields, differs := range map[string]bool{
			"exec: [echo, b]":                         true,
			"exec: {command: [echo, a], env: {A: b}}": true,
			`exec: [ "echo", 'a' ]`:                   false,
			"exec: [echo, a], lease: 7m":              false,
		} {
			if build, _ := load(fields); (build != crashing) != differs {
				t.Errorf("%s: the build is %s, and was %s", fields, build, crashing)
			}
		}
		if _, corrected := load("exec: [echo, b]"); corrected != digest {
			t.Error("the command changes the digest that other releases compare")
		}
	})
}

func TestDigestsOfARenamedCommandAreThoseOfTheLastRelease(t *testing.T) {
	t.Parallel()
	path, reg := filepath.Join(t.TempDir(), "receivers.yaml"), waybill.NewRegistry("shop")
	const text = "receivers:\n- {key: pdf, event: order.placed, renamed_from: invoice, exec: [echo, a]}\n"
	if err := errors.Join(os.WriteFile(path, []byte(text), 0o600), declare.Load(reg, path)); err != nil {
		t.Fatal(err)
	}
	if digest, build := heartbeat.Digest(reg), heartbeat.BuildDigest(reg); digest != "08c445" || build != "7b8b43" {
		t.Errorf("the digests are %s and %s", digest, build)
	}
}
