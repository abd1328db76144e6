package services

import (
	"cmp"
	"net"
	"os"
	"os/exec"
	"slices"
	"testing"
)

// MySQLClient returns the command of a client program, such as mysqldump, for the server and user of a URL. It is the
// program in [Programs], or else that in PATH.
func MySQLClient(t testing.TB, address, program string, args ...string) *exec.Cmd {
	t.Helper()
	config := MySQLConfig(t, address)
	host, port, _ := net.SplitHostPort(config.Addr)
	login := []string{"--no-defaults", "--host=" + host, "--port=" + port, "--user=" + config.User}
	cmd := exec.CommandContext(t.Context(), cmp.Or(replacement(program), program), slices.Concat(login, args)...)
	cmd.Env = append(os.Environ(), "MYSQL_PWD="+config.Passwd)
	return cmd
}
