package throwaway

import (
	"fmt"
	"math/rand/v2"
	"net"
	"syscall"
)

// Members listen on ports between firstPort and lastPort. This is below the range for outgoing connections, which starts at
// 32768 on Linux and higher on other systems. An outgoing connection could otherwise take a port before the member listens
// on it.
const (
	firstPort = 10_000
	lastPort  = 32_767
)

// FreePorts reserves n unused TCP ports on loopback. No other call of FreePorts, in any process, returns the same ports
// until the caller calls the returned release function. A port is reserved by holding the UDP port with the same number.
func FreePorts(n int) (ports []int, release func(), err error) {
	var held []net.PacketConn
	release = func() {
		for _, c := range held {
			_ = c.Close()
		}
	}

	for tries := 0; len(ports) < n; tries++ {
		port := firstPort + rand.IntN(lastPort-firstPort+1)
		c, err := reserve(port)
		if err == nil {
			held = append(held, c)
			ports = append(ports, port)
		} else if tries > 100*n {
			release()
			return nil, nil, fmt.Errorf("find a free port: %w", err)
		}
	}
	return ports, release, nil
}

// reserve binds the UDP port, and checks that the TCP port with the same number is free.
func reserve(port int) (net.PacketConn, error) {
	address := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port}
	c, err := net.ListenPacket("udp", address.String())
	if err != nil {
		return nil, err
	}

	l, err := net.ListenTCP("tcp", address)
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	stopListening(l)
	return c, nil
}

// stopListening frees the port at once. Close alone would not: a child process that has forked, but has not called exec yet, holds a
// copy of the socket, which would go on listening.
func stopListening(l *net.TCPListener) {
	if socket, err := l.SyscallConn(); err == nil {
		_ = socket.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) })
	}
	_ = l.Close()
}
