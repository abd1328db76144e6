package sqlite

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/waybill-go/waybill"
)

// Payloads can be confidential, and SQLite alone creates files that everybody can read.
func TestOnlyTheOwnerCanReadNewFiles(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0))
	for _, c := range []struct {
		name    string
		created os.FileMode // before; 0 is a new file
		want    os.FileMode
	}{
		{"new.db", 0, 0o600},
		{"shared.db", 0o660, 0o660},
	} {
		path := filepath.Join(t.TempDir(), c.name)
		if c.created != 0 {
			if err := os.WriteFile(path, nil, c.created); err != nil {
				t.Fatal(err)
			}
		}
		db, err := open(t.Context(), path, waybill.NewRegistry("shop"), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer db.close()
		if err := db.Sample(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, suffix := range []string{"", "-wal", "-shm"} {
			info, err := os.Stat(path + suffix)
			if err != nil {
				t.Fatal(err)
			}
			if info.Mode().Perm() != c.want {
				t.Errorf("%s has the rights %s, want %s", c.name+suffix, info.Mode().Perm(), c.want)
			}
		}
	}
}

func TestRemoteFileSystems(t *testing.T) {
	t.Parallel()
	for want, mounts := range map[string][]mount{
		"": {
			{kind: "ext4"}, {kind: "xfs"}, {kind: "btrfs"}, {kind: "zfs"}, {kind: "tmpfs"}, {kind: "overlay"}, {},
			{kind: "9p", options: "rw,trans=fd,rfdno=4,wfdno=4,aname=/,directfs"}, // gVisor
			{kind: "fuseblk"}, {kind: "fuse.mergerfs"},
		},
		"nfs4":   {{kind: "nfs4"}},
		"cifs":   {{kind: "cifs"}},
		"ceph":   {{kind: "ceph"}, {kind: "fuse.ceph"}},
		"9p":     {{kind: "9p", options: "rw,trans=virtio,version=9p2000.L"}},
		"sshfs":  {{kind: "fuse.sshfs"}},
		"rclone": {{kind: "fuse.rclone"}},
	} {
		for _, at := range mounts {
			if got := at.remote(); got != want {
				t.Errorf("%+v: got %q, want %q", at, got, want)
			}
		}
	}
}

func TestMountOf(t *testing.T) {
	t.Parallel()
	const mountinfo = `22 1 254:0 / / rw,relatime shared:1 - ext4 /dev/vda1 rw,discard
30 22 0:26 / /proc rw - proc proc rw
99 22 0:52 / /srv/with\040space rw,nosuid shared:9 - fuse.sshfs me@host:/srv rw,user_id=0
40 22 0:31 / /data rw - nfs4 host:/data rw,vers=4.2
41 22 0:32 / /data rw - tmpfs tmpfs rw
no mount at all
42 22 0:33 / - short
`
	for path, want := range map[string]string{
		"/home/a.db":            "ext4",
		"/srv/with space/a.db":  "fuse.sshfs",
		"/srv/with space":       "fuse.sshfs",
		"/srv/with spaces/a.db": "ext4",
		"/data/a.db":            "tmpfs", // mounted over the other
		"/database/a.db":        "ext4",
		"/..data/..a.db":        "ext4",
	} {
		if got := mountOf(path, mountinfo).kind; got != want {
			t.Errorf("%s: on %q, want %q", path, got, want)
		}
	}
	own, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		t.Fatal(err)
	}
	if got := mountOf("/proc/self/status", string(own)).kind; got != "proc" {
		t.Errorf("/proc of this machine is on %q", got)
	}
}

func TestCheckFileSystemFollowsLinks(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	link := filepath.Join(dir, "link.db")
	if err := os.Symlink("/proc/self/status", link); err != nil {
		t.Fatal(err)
	}
	if got, err := existing(link); err != nil || filepath.Dir(filepath.Dir(got)) != "/proc" {
		t.Errorf("got %q, %v, want the file in /proc", got, err)
	}
	if err := checkFileSystem(filepath.Join(dir, "new.db")); err != nil {
		t.Errorf("a new file on a local disk: %v", err)
	}
}
