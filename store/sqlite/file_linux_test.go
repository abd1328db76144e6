package sqlite_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

// openRival opens the index of the log, which is how the store recognizes a second library.
func openRival(t *testing.T, path string) *os.File {
	rival, err := os.Open(path + "-shm")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { rival.Close() })
	return rival
}

func TestCloseBesideASecondLibrarySavesTheCommits(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(string) error{"log kept": func(string) error { return nil }, "log deleted": os.Remove} {
		bubble.Run(t, name, func(t *testing.T) {
			st, path := newFile(t)
			openRival(t, path)
			if err := errors.Join(fire(t.Context(), st, 10), change(path+"-wal"), st.Close()); err != nil {
				t.Fatal(err)
			}
			content, err := os.ReadFile(path)
			if err := errors.Join(err, os.WriteFile(path+".copy", content, 0o600)); err != nil {
				t.Fatal(err)
			}
			if events := text(t, openRaw(t, path+".copy"), `SELECT count(*) FROM waybill_event`); events != "10" {
				t.Errorf("the file has %s of 10 events", events)
			}
		})
	}
}

func TestCloseBesideASecondLibraryLeaksNoDescriptors(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		st, path := newFile(t)
		rival := openRival(t, path)
		reopen := func(times int) (descriptors int) {
			for range times {
				if err := errors.Join(st.Close(), openFile(t, path, newRegistry()).Close()); err != nil {
					t.Fatal(err)
				}
			}
			links, _ := filepath.Glob("/proc/self/fd/*")
			for _, link := range links {
				if target, _ := os.Readlink(link); strings.HasPrefix(target, path) {
					descriptors++
				}
			}
			return descriptors
		}
		if before, after := reopen(2), reopen(10); after >= before+10 {
			t.Errorf("%d descriptors have become %d", before, after)
		}
		rival.Close()
		if left := reopen(1); left != 0 {
			t.Errorf("%d descriptors are left without a second library", left)
		}
	})
}
