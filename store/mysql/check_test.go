package mysql

import (
	"fmt"
	"strings"
	"testing"
)

// No package has these servers. TestRefusedSettings starts those that exist.
func TestServersThatAreRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		settings settings
		want     string
	}{
		{settings{"version": "8.0.13"}, ""},
		{settings{"version": "8.0.12"}, "upgrade to MySQL 8.0.13"},
		{settings{"version": "10.6.4-MariaDB-log", "wsrep_on": "OFF"}, ""},
		{settings{"version": "12.0.2-MariaDB", "log_bin": "OFF", "binlog_format": "STATEMENT"}, ""},
		{settings{"version": "9.6.0", "group_replication_group_name": "a", "group_replication_single_primary_mode": "ON"}, ""},
		{settings{"version": "5.7.44-log"}, "upgrade to MySQL 8.0"},
		{settings{"version": "10.5.27-MariaDB"}, "upgrade to MySQL 8.0.13 or MariaDB 10.6"},
		{settings{"version": "8.0.11-TiDB-v8.5.0"}, "TiDB"},
		{settings{"version": "10.11.9-MariaDB", "wsrep_on": "ON"}, "Galera"},
		{settings{"version": "8.4.2", "group_replication_group_name": "a", "group_replication_single_primary_mode": "OFF"}, "several primaries"},
		{settings{"version": "8.0.39", "innodb_read_only": "ON"}, "connect to the primary"},
		{settings{"version": "12.0.2-MariaDB", "read_only": "NO_LOCK"}, "connect to the primary"},
	} {
		c.settings["max_allowed_packet"] = "1048576"
		err := c.settings.check(false)
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%v: got %v, want %q", c.settings, err, c.want)
		}
	}
}
