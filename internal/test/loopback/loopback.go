// Package loopback reserves ports for tests.
package loopback

import (
	"errors"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"syscall"
)

// reservations keeps the sockets of Reserve open until the process ends.
var reservations sync.Map

// Reserve returns an address with a port that stays free while its server is stopped. The port
// is below those of outgoing connections. A UDP socket reserves it against the tests of all processes.
func Reserve() (string, error) {
	for range 100 {
		if addr := Addr(22000 + rand.IntN(8000)); TryReserve(addr) {
			return addr, nil
		}
	}
	return "", errors.New("no free port between 22000 and 30000")
}

// Addr returns the address of a port.
func Addr(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }

// TryReserve reserves an address, and reports whether it is free.
func TryReserve(addr string) bool {
	reservation, err := net.ListenPacket("udp", addr)
	if err != nil {
		return false
	}
	reservations.Store(addr, reservation)
	listener, err := net.Listen("tcp", addr)
	return err == nil && StopListening(listener) == nil
}

// StopListening closes a TCP listener, and frees its port at once. Close alone does not, because a process that a
// parallel test is starting has a copy of each socket until its exec. On Linux, a shutdown also stops these copies.
func StopListening(listener net.Listener) error {
	socket, err := listener.(*net.TCPListener).SyscallConn()
	if err == nil {
		err = socket.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) })
	}
	return errors.Join(err, listener.Close())
}

// Closed returns a reserved address that refuses connections. All tests of a process share it, so none may listen there.
var Closed = sync.OnceValue(func() string {
	addr, err := Reserve()
	if err != nil {
		panic(err)
	}
	return addr
})
