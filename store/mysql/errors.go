package mysql

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"

	"github.com/go-sql-driver/mysql"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

func init() { sqldb.RecognizeMySQL(answerIn) }

// The numbers of errors that this package asks for.
const (
	errSnapshotConflict = 1020
	errNullValue        = 1048
	errColumnExists     = 1060
	errIndexExists      = 1061
	errLockTimeout      = 1205
	errDeadlock         = 1213
	errNoSavepoint      = 1305

	errTooManyStatements = 1461
)

// kinds has the errors that are not a sqldb.BadRequest.
var kinds = map[sqldb.ErrorKind][]uint16{
	sqldb.NoPermission: {1044, 1142, 1143, 1227},
	sqldb.NoTable:      {1146},
	sqldb.LockTimeout:  {errLockTimeout, 3572},
	sqldb.Deadlock:     {errDeadlock},
	sqldb.NoWrites: {
		1021, 1114, // a full disk, a full table
		1036, 1290, 1792, 1836, 1874, // a table, server or transaction that is read-only
	},
	sqldb.Unavailable: {
		errSnapshotConflict,
		1030, 1037, 1038, 1041, // the engine and memory
		1040, 1203, 1226, 1461, // limits of connections and statements
		1045, 1049, 1129, 1130, // the login
		1047, 1053, 1927, 4031, // a shutdown, or a connection that the server has ended
		1158, 1159, 1160, 1161, // the network
		1180, 1206, 1637, 3101, // a commit, and the room for locks and transactions
		1317, 1969, 3024, // an interrupted statement
	},
}

func answerIn(err error) sqldb.Answer {
	if errors.Is(err, mysql.ErrInvalidConn) {
		return sqldb.Answer{Kind: sqldb.Unavailable, Text: mysql.ErrInvalidConn.Error()}
	}
	answer, found := errors.AsType[*mysql.MySQLError](err)
	if !found {
		return sqldb.Answer{}
	}
	for kind, numbers := range kinds {
		if slices.Contains(numbers, answer.Number) {
			return sqldb.Answer{Kind: kind, Text: answer.Error()}
		}
	}
	return sqldb.Answer{Kind: sqldb.BadRequest, Text: answer.Error()}
}

// numberOf returns the number of the server's error, or 0.
func numberOf(err error) uint16 {
	if answer, found := errors.AsType[*mysql.MySQLError](err); found {
		return answer.Number
	}
	return 0
}

// limitRemedies has the errors of a server that refuses a connection because of a limit.
var limitRemedies = map[uint16]string{
	1040: "raise max_connections, or run fewer processes",
	1203: "raise max_user_connections, or run fewer processes",
	1226: "raise that limit with ALTER USER, or run fewer processes",
}

func isServerFull(err error) bool { return limitRemedies[numberOf(err)] != "" }

// useRealServer is the remedy for a server that doesn't behave like MySQL.
const useRealServer = "connect the store directly to a MySQL or MariaDB primary, and not to a proxy or to a product " +
	"that only has the same protocol, such as Vitess or OceanBase"

// connectError adds the server's address and a remedy.
func connectError(config *mysql.Config, err error, remedy string) error {
	if errors.Is(err, context.Canceled) {
		return err
	}
	return fmt.Errorf("connect to MySQL at %s: %w: %s", config.Addr, err, remedy)
}

func remedyFor(err error) string {
	switch numberOf(err) {
	case 0:
	case 1045, 1698:
		return "correct the user and password, or use TLS if the user requires it"
	case 1044, 1049:
		return "create the database and grant the user its permissions (docs/mysql.md), or correct its name"
	case 1064, 1193, 1231, 1232:
		return "the driver sends each option that it does not know to the server, so remove or correct that option"
	case 3159:
		return "turn TLS on: add ?ssl-mode=VERIFY_IDENTITY to the URL, or ?tls=true to the DSN"
	default:
		return cmp.Or(limitRemedies[numberOf(err)], "see the server's log")
	}
	switch {
	case errors.As(err, new(*net.DNSError)):
		return "correct the host"
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.ENOENT):
		return "start MySQL, or correct the host and port"
	case errors.Is(err, mysql.ErrNoTLS):
		return "turn TLS on in the server, or remove that option if you trust the network"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "correct the certificate, or ssl-mode and ssl-ca in the URL"
	}
	return "check that it runs and that no firewall blocks it"
}
