package tenuretest

// This file attaches to the server in TENURE_TEST_SERVER, which tests share.

import (
	"fmt"
	"math/rand/v2"

	"tenure/internal/kit"
)

const (
	sharedVariable = "TENURE_TEST_SERVER"
	sharedRemedy   = "run `tenure test-server --listen 0.0.0.0:7400 --insecure-plain-listener` " +
		"in a container, and set " +
		sharedVariable + " to its published HOST:PORT"
)

func attach(s *Server, value string) error {
	endpoint, ok := kit.PlainEndpoint(value)
	if !ok { // The value may contain a password.
		return fmt.Errorf("%s must be one HOST:PORT without TLS or credentials: correct it, or unset it", sharedVariable)
	}
	s.Endpoint = endpoint
	s.sharedNamespace = fmt.Sprintf("test-%016x", rand.Uint64())
	if err := s.connect(); err != nil {
		return fmt.Errorf("%s is %q, but %w\nUnset it, or %s", sharedVariable, value, err, sharedRemedy)
	}
	return nil
}
