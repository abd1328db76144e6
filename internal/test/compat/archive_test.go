package compat

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"testing"
)

// A search and replace can change the program and its list together, and no other test would fail.
// So each archive has the lists of one commit, and never changes. api.sh checks its folder api.
//
// To add one, run this in the root of the repository:
//
//	git archive -o internal/test/compat/testdata/COMMIT.tar.gz COMMIT:internal/test/compat/testdata ':!*.tar.gz'
func TestListsKeepTheArchivedFacts(t *testing.T) {
	t.Parallel()
	checkArchive(t, "6de434f", "582e1afaa4c0592b4b1b9c5e78b239f6dae8bb2245ea57e022fc9ed85b713e4f")
	checkArchive(t, "2994695", "dd486c797805b9571fb122c25ed7c423e4232b0aa798d480ee9c046abd552628")
	checkArchive(t, "a690c3e7", "ee16ac060e1b9b49307e25e9ddd7a358af585da0a088db550607fef4c2435fea")
	checkArchive(t, "10dd0da8", "b6085e9215bb98cd61674d78f77084f261eb9b319881ddb08d0010e2ca4c509a")
	checkArchive(t, "432d472f", "1431a1612feaa2dffd1e25ce2ccaff979079d589c67745cf2f6798e9eacb9a85")
	checkArchive(t, "8b2c6d6c", "2834864d63d73da040ce3558c311abc3308cfa6a9beb46d84fa2a8dce0d751a7")
	checkArchive(t, "74301cee", "25b5fe35a3d3d9fe2689ec2fd597f6768f2422bd54f56d1e3bcf1901e7a3ea41")
	checkArchive(t, "79014ad7", "5c0aa4b335c099551e31bae2f190722d17c0e99f0891a4610955c53cc8ad8406")
	checkArchive(t, "96a121b1", "be4e16d367b4f5403fb95bdc447e7fb3f1f364a65462de52f7a2aa29a2c575d5")
	checkArchive(t, "e5e51f8f", "9da92546bde8828cfbc3642292977f68013e4c6960279160c170a24a11c86020")
}

// corrected has the wrong results that CHANGELOG.md names, by their list.
var corrected = map[string]string{"outbox-rabbitmq.txt": "property delivery-mode=0"}

func checkArchive(t *testing.T, commit, checksum string) {
	packed, err := os.ReadFile("testdata/" + commit + ".tar.gz")
	check(t, err)
	if fmt.Sprintf("%x", sha256.Sum256(packed)) != checksum {
		t.Fatalf("testdata/%s.tar.gz has changed: restore it", commit)
	}
	unpacked, err := gzip.NewReader(bytes.NewReader(packed))
	check(t, err)
	for archive := tar.NewReader(unpacked); ; {
		file, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		check(t, err)
		if path.Dir(file.Name) == "api" {
			continue
		}
		archived, err := io.ReadAll(archive)
		check(t, err)
		current, err := os.ReadFile("testdata/" + file.Name)
		check(t, err)
		released := slices.DeleteFunc(lines(archived), func(fact string) bool { return corrected[file.Name] == fact })
		if err := describe(file.Name, "commit "+commit+" has it: restore it", released, lines(current)); err != nil {
			t.Error(err)
		}
	}
}
