package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	writeInterval = 5 * time.Second
	// As in Apache's Java client.
	maxBackoff = time.Second
)

var value = make([]byte, 100)

// A session with an ephemeral node and watches, which writes to that node at intervals.
type client struct {
	crowd   *crowd
	watched []string
	// The members in the order in which this client tries them, starting with the current one.
	members []int
	session session
	// The last session that has created its ephemeral node.
	ownerID   int64
	nextWrite time.Time

	// The progress, which the crowd's lock guards.
	isConnected bool
	written     time.Time
	// When the next write was due, if that time has passed.
	waitingSince time.Time
}

func newClient(c *crowd, index int, watched []string) *client {
	members := rand.Perm(len(c.addresses))
	first := slices.Index(members, index%len(members))
	members[0], members[first] = members[first], members[0]
	return &client{crowd: c, watched: watched, members: members, nextWrite: time.Now().Add(rand.N(writeInterval))}
}

func (c *client) run() {
	for {
		if err := c.useMember(c.members[0]); errors.Is(err, errSessionExpired) {
			c.session = session{}
			c.crowd.update(func() { c.crowd.report.ExpiredSessions++ })
		}
		c.crowd.update(func() {
			c.isConnected = false
			c.waitingSince = c.nextWrite
		})
		c.members = append(c.members[1:], c.members[0])
		time.Sleep(rand.N(maxBackoff))
	}
}

// Returns when the connection has failed.
func (c *client) useMember(member int) error {
	link, err := connect(c.crowd.addresses[member], c.crowd.config, &c.session)
	if err != nil {
		return err
	}
	defer link.close()
	defer c.crowd.update(func() {
		if !c.crowd.isStopped[member] {
			c.crowd.report.Disconnections++
		}
	})
	path := fmt.Sprintf("/client%d", c.session.id)
	if err := link.setWatches(c.watched); err != nil {
		return err
	}
	if c.ownerID != c.session.id {
		if err := link.createEphemeral(path, value); err != nil {
			return err
		}
		c.ownerID = c.session.id
	}
	c.crowd.update(func() { c.isConnected = true })
	for {
		if err := c.writeWhenDue(link, path); err != nil {
			return err
		}
	}
}

func (c *client) writeWhenDue(link *connection, path string) error {
	var delay time.Duration
	if time.Now().Before(c.nextWrite) {
		if err := link.idleUntil(c.nextWrite); err != nil {
			return err
		}
		delay = time.Since(c.nextWrite)
	}
	c.crowd.update(func() {
		c.waitingSince = c.nextWrite
		c.crowd.report.LongestDelayMs = max(c.crowd.report.LongestDelayMs, delay.Milliseconds())
	})
	if err := link.setData(path, value); err != nil {
		return err
	}
	c.crowd.update(func() {
		c.crowd.addPause(c.waitingSince)
		c.written, c.waitingSince = time.Now(), time.Time{}
	})
	c.nextWrite = time.Now().Add(writeInterval)
	return nil
}
