package dial

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"tenure/internal/clock"
)

// Func opens a connection.
type Func = func(ctx context.Context, network, address string) (net.Conn, error)

// Timed returns a function whose connections can be passed to Silence.
func Timed(dial Func) Func {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		connection, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		timed := &timedConn{Conn: connection}
		timed.lastRead.Store(int64(clock.Now()))
		return timed, nil
	}
}

// Silence returns how long a connection from Timed has received nothing. Unlike the idle time of
// net/http, it includes a suspend, which few connections survive.
func Silence(connection net.Conn) time.Duration {
	return clock.Now() - clock.Instant(connection.(*timedConn).lastRead.Load())
}

// Unwrap returns the connection that Timed has wrapped.
func Unwrap(connection net.Conn) net.Conn { return connection.(*timedConn).Conn }

type timedConn struct {
	net.Conn
	lastRead atomic.Int64 // a clock.Instant
}

func (c *timedConn) Read(buffer []byte) (int, error) {
	n, err := c.Conn.Read(buffer)
	if n > 0 {
		c.lastRead.Store(int64(clock.Now()))
	}
	return n, err
}
