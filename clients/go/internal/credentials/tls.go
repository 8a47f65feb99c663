package credentials

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"tenure/internal/clock"
	"tenure/internal/refresh"
)

// Files has the paths of the cluster's CA and, optionally, of a client certificate and its key.
type Files struct {
	CA, Cert, Key string
	Access        AccessFile // supplies the CA if CA is ""
}

// Reloader loads the files, and returns a function that loads them again for a new connection.
// While the files are unusable, as in the middle of a renewal, or while their file system hangs, it
// returns the previous result.
// Results with the same certificates share their session tickets.
func (f Files) Reloader(log *slog.Logger) (func(timeout time.Duration) *tls.Config, error) {
	first, err := f.load(log)
	if err != nil {
		return nil, err
	}
	var (
		loaded  = refresh.Of(first)
		warned  atomic.Bool
		mu      sync.Mutex
		current = first.Clone()
		since   = clock.Now() // when the ticket cache of current was created
	)
	current.ClientSessionCache = new(ticketCache)
	reload := func() (*tls.Config, error) {
		config, err := f.load(log)
		if !warned.Swap(err != nil) && err != nil {
			log.Warn("tenure: the changed certificates are unusable; keeping the previous ones", "error", err)
		}
		return config, err
	}
	return func(timeout time.Duration) *tls.Config {
		config, _ := loaded.GetWithin(context.Background(), timeout, reload) // With a last good result, Get cannot fail.
		mu.Lock()
		defer mu.Unlock()
		if !haveSameCertificates(config, current) || clock.Now()-since >= ticketsMaxAge {
			current, since = config.Clone(), clock.Now()
			current.ClientSessionCache = new(ticketCache)
		}
		return current
	}, nil
}

// caSource returns the arguments of readPEM for the CA.
func (f Files) caSource(log *slog.Logger) (string, func(string) (string, error)) {
	if f.CA != "" {
		return f.CA, readText
	}
	return `"ca" in ` + f.Access.String(), func(string) (string, error) {
		current, err := f.Access.ReadAgain(log)
		return current.ca, err
	}
}

func (f Files) load(log *slog.Logger) (*tls.Config, error) {
	if f.CA == "" && f.Access.ca == "" {
		return nil, errors.New("an https endpoint needs the cluster's CA: set Config.CAFile or TENURE_CA")
	}
	if (f.Cert == "") != (f.Key == "") {
		return nil, errors.New("set both the client certificate and its key (TENURE_CERT, TENURE_KEY), or neither")
	}
	source, read := f.caSource(log)
	ca, err := readPEM(source, read)
	if err != nil {
		return nil, fmt.Errorf("CA: %w", err)
	}
	config := &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: x509.NewCertPool()}
	if !config.RootCAs.AppendCertsFromPEM(ca) {
		return nil, fmt.Errorf("CA: %s contains no valid certificate", source)
	}
	if f.Cert == "" {
		return config, nil
	}
	cert, err := readPEM(f.Cert, readText)
	if err != nil {
		return nil, fmt.Errorf("client certificate: %w", err)
	}
	key, err := readPEM(f.Key, func(path string) (string, error) { return readSecret(path, log) })
	if err != nil {
		return nil, fmt.Errorf("client key: %w", err)
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("certificate %s with key %s: %w", f.Cert, f.Key, err)
	}
	config.Certificates = []tls.Certificate{pair}
	return config, nil
}
