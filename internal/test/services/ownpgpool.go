package services

import (
	"fmt"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

const pgpoolConfig = `
listen_addresses = '127.0.0.1'
port = %[1]s
socket_dir = '%[2]s'
pcp_listen_addresses = ''
pcp_socket_dir = '%[2]s'
pid_file_name = '%[2]s/pid'
logdir = '%[2]s'
pool_passwd = '%[2]s/passwords'
backend_clustering_mode = 'streaming_replication'
load_balance_mode = on
backend_hostname0 = '127.0.0.1'
backend_port0 = %[3]s
backend_weight0 = 0
backend_hostname1 = '127.0.0.1'
backend_port1 = %[4]s
backend_weight1 = 1
sr_check_user = '%[5]s'
sr_check_password = '%[6]s'
`

// OwnPgpool starts a Pgpool-II that sends every query that it can to the standby, and returns its URL.
func OwnPgpool(t testing.TB, primary, standby *Server) string {
	t.Helper()
	program, err := exec.LookPath("pgpool")
	if err != nil {
		t.Fatalf("%v: install the package pgpool2", err)
	}
	address, err := url.Parse(primary.URL)
	must(t, err)
	user := address.User.Username()
	password, _ := address.User.Password()

	s := own(t, program, nil)
	config, accounts := filepath.Join(s.dir, "pgpool.conf"), filepath.Join(s.dir, "pcp.conf")
	s.WriteFile(config, fmt.Appendf(nil, pgpoolConfig, s.port(), s.dir, primary.port(), standby.port(), user, password))
	s.WriteFile(filepath.Join(s.dir, "passwords"), fmt.Appendf(nil, "%s:TEXT%s\n", user, password))
	s.WriteFile(accounts, nil)
	s.URL = strings.Replace(primary.URL, primary.Addr, s.Addr, 1)
	s.args, s.stopWith, s.ready = []string{"--dont-detach", "-f", config, "-F", accounts}, syscall.SIGINT, pingPostgres
	s.Start()
	return s.URL
}
