package tenure

import (
	"context"
	"log/slog"
	"time"

	"tenure/internal/clock"
)

// ReaderAt returns a function that reads a path from an endpoint whose host has these addresses.
func ReaderAt(endpoint string, addresses ...string) (func(path string) error, error) {
	members, err := Config{Endpoints: []string{endpoint}, Logger: slog.Default()}.members()
	if err != nil {
		return nil, err
	}
	c := newCluster(members, slog.Default())
	c.members[0].dialer.Lookup = func(context.Context, string) ([]string, error) { return addresses, nil }
	return func(path string) error {
		_, _, err := c.send(context.Background(), request{path: path, deadline: clock.Now() + 2*time.Minute})
		return err
	}, nil
}
