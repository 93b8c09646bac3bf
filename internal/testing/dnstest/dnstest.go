// Package dnstest answers DNS queries in tests.
package dnstest

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"golang.org/x/net/dns/dnsmessage"
)

// Zone has the records that a server knows.
type Zone []dnsmessage.Resource

// Parse reads records in the format of a zone file, one per line, without TTL and class:
//
//	_etcd-client._tcp.etcd.example. SRV 0 0 2379 m1.etcd.example.
//	m1.etcd.example. A 192.0.2.1
func Parse(records string) (Zone, error) {
	var z Zone
	for line := range strings.Lines(records) {
		if strings.TrimSpace(line) == "" {
			continue
		}
		r, err := parseRecord(line)
		if err != nil {
			return nil, fmt.Errorf("record %q: %w", line, err)
		}
		z = append(z, r)
	}
	return z, nil
}

func parseRecord(line string) (r dnsmessage.Resource, err error) {
	fields := strings.Fields(line)
	if len(fields) < 3 {
		return r, errors.New("want a name, a type and data")
	}

	r.Header.Class = dnsmessage.ClassINET
	r.Header.Name, err = dnsmessage.NewName(fields[0])
	if err != nil {
		return r, err
	}

	switch data := strings.Join(fields[2:], " "); fields[1] {
	case "A":
		r.Header.Type = dnsmessage.TypeA
		var address netip.Addr
		address, err = netip.ParseAddr(data)
		if err == nil {
			r.Body = &dnsmessage.AResource{A: address.As4()}
		}
	case "SRV":
		r.Header.Type = dnsmessage.TypeSRV
		srv, target := new(dnsmessage.SRVResource), ""
		_, err = fmt.Sscan(data, &srv.Priority, &srv.Weight, &srv.Port, &target)
		if err == nil {
			srv.Target, err = dnsmessage.NewName(target)
		}
		r.Body = srv
	default:
		err = errors.New("unknown type")
	}
	return r, err
}

// Serve answers queries until conn is closed.
func (z Zone) Serve(conn net.PacketConn) {
	buffer := make([]byte, 1500)
	for {
		n, from, err := conn.ReadFrom(buffer)
		if err != nil {
			return
		}
		if reply, err := z.reply(buffer[:n]); err == nil {
			_, _ = conn.WriteTo(reply, from) // the client retries if the reply is lost
		}
	}
}

func (z Zone) reply(query []byte) ([]byte, error) {
	var m dnsmessage.Message
	if err := m.Unpack(query); err != nil {
		return nil, err
	}

	reply := dnsmessage.Message{
		Header:    dnsmessage.Header{ID: m.ID, Response: true, Authoritative: true, RCode: dnsmessage.RCodeNameError},
		Questions: m.Questions,
	}

	for _, r := range z {
		if !strings.EqualFold(r.Header.Name.String(), m.Questions[0].Name.String()) {
			continue
		}
		reply.RCode = dnsmessage.RCodeSuccess
		if r.Header.Type == m.Questions[0].Type {
			reply.Answers = append(reply.Answers, r)
		}
	}
	return reply.Pack()
}
