package main

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"syscall"
	"time"
)

// The timeouts are those of Apache's Java client with three servers.
const (
	sessionTimeout = 30 * time.Second
	connectTimeout = sessionTimeout / 3
	pingInterval   = sessionTimeout / 3
	readTimeout    = 2 * pingInterval
)

const (
	opCreate      = 1
	opSetData     = 5
	opPing        = 11
	opSetWatches  = 101
	pingXid       = -2
	nodeExists    = -110
	allPerms      = 31
	ephemeralFlag = 1
)

var errSessionExpired = errors.New("the session has expired")

type serverError int32

func (code serverError) Error() string { return fmt.Sprintf("the server returned error %d", code) }

type session struct {
	id       int64
	password [16]byte
}

// A record in ZooKeeper's binary format.
type record []byte

func (r record) int(n int) record      { return binary.BigEndian.AppendUint32(r, uint32(n)) }
func (r record) long(n int64) record   { return binary.BigEndian.AppendUint64(r, uint64(n)) }
func (r record) bytes(b []byte) record { return append(r.int(len(b)), b...) }
func (r record) text(s string) record  { return append(r.int(len(s)), s...) }
func (r record) intAt(offset int) int  { return int(int32(binary.BigEndian.Uint32(r[offset:]))) }

// A connection with a session, and at most one request in flight.
type connection struct {
	socket *tls.Conn
	input  *bufio.Reader
	xid    int
}

// Resumes the session, or creates it if its ID is 0.
func connect(address string, config *tls.Config, current *session) (*connection, error) {
	deadline := time.Now().Add(connectTimeout)
	dialer := &net.Dialer{Deadline: deadline, KeepAlive: -1, Control: avoidTimeWait}
	socket, err := tls.DialWithDialer(dialer, "tcp", address, config)
	if err != nil {
		return nil, err
	}
	c := &connection{socket: socket, input: bufio.NewReaderSize(socket, 128)}
	request := record{}.int(0).long(0).int(int(sessionTimeout.Milliseconds())).long(current.id).bytes(current.password[:])
	const isReadOnly = 0
	c.send(append(request, isReadOnly))
	response, err := c.receive(deadline)
	if err == nil && response.intAt(4) <= 0 {
		err = errSessionExpired
	}
	if err != nil {
		c.close()
		return nil, err
	}
	*current = session{id: int64(binary.BigEndian.Uint64(response[8:])), password: [16]byte(response[20:])}
	return c, nil
}

// All clients share one address. In a storm, closed sockets would use up its ports, and each connect would search them all.
func avoidTimeWait(_, _ string, socket syscall.RawConn) error {
	return socket.Control(func(fd uintptr) {
		_ = syscall.SetsockoptLinger(int(fd), syscall.SOL_SOCKET, syscall.SO_LINGER, &syscall.Linger{Onoff: 1})
	})
}

func (c *connection) close() { _ = c.socket.Close() }

// A failure shows in the next receive.
func (c *connection) send(frame record) { _, _ = c.socket.Write(record{}.bytes(frame)) }

// A deadline that passes between two frames leaves the connection usable.
func (c *connection) receive(deadline time.Time) (record, error) {
	_ = c.socket.SetReadDeadline(deadline)
	length, err := c.input.Peek(4)
	if err != nil {
		return nil, err
	}
	frame := make(record, 4+record(length).intAt(0))
	_ = c.socket.SetReadDeadline(time.Now().Add(readTimeout))
	if _, err := io.ReadFull(c.input, frame); err != nil {
		return nil, io.ErrUnexpectedEOF
	}
	return frame[4:], nil
}

// Returns early only if the connection is lost.
func (c *connection) idleUntil(deadline time.Time) error {
	for {
		if _, err := c.receive(deadline); errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// Pings while it waits for the reply, and gives up if the server sends nothing for readTimeout.
func (c *connection) call(opCode int, body record) error {
	c.xid++
	c.send(append(record{}.int(c.xid).int(opCode), body...))
	for heard := time.Now(); ; {
		reply, err := c.receive(time.Now().Add(pingInterval))
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded) && time.Since(heard) < readTimeout:
			c.send(record{}.int(pingXid).int(opPing))
		case err != nil:
			return err
		case reply.intAt(0) != c.xid:
			heard = time.Now()
		case reply.intAt(12) != 0:
			return serverError(reply.intAt(12))
		default:
			return nil
		}
	}
}

// No watch fires, because no znode is newer than the zxid in the request.
func (c *connection) setWatches(paths []string) error {
	const maxSafeZxid = math.MaxInt64 >> 10
	body := record{}.long(maxSafeZxid).int(len(paths))
	for _, path := range paths {
		body = body.text(path)
	}
	return c.call(opSetWatches, body.int(0).int(0))
}

func (c *connection) createEphemeral(path string, data []byte) error {
	body := record{}.text(path).bytes(data).int(1).int(allPerms).text("world").text("anyone").int(ephemeralFlag)
	if err := c.call(opCreate, body); err != serverError(nodeExists) {
		return err
	}
	return nil
}

func (c *connection) setData(path string, data []byte) error {
	return c.call(opSetData, record{}.text(path).bytes(data).int(-1))
}
