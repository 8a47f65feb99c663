package tenure

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"tenure/internal/dial"
	"tenure/internal/refresh"
)

const pathHello = "/v1/hello"

var errMisdirected = errors.New("the endpoint now belongs to another cluster")

// member sends HTTP requests to one endpoint. It follows no redirect and uses no proxy.
type member struct {
	url       string
	source    identitySource
	dialer    *dial.Dialer
	transport *http.Transport
	listeners listeners
}

// httpRequest is one request to a member.
type httpRequest struct {
	clusterID    string // empty for a hello
	path         string
	body         *command      // nil for a GET
	isKeepAlive  bool          // the request may use a stale connection
	delayMax     time.Duration // how long the member may delay an extend
	onConnection func()        // if set, it is called before the first byte is sent
}

type welcome struct {
	Cluster      string   `json:"cluster"`
	Predecessors []string `json:"predecessors"`
	Holder       string   `json:"holder"` // the only holder that the credential may use, if any

	ClusterVersion    int `json:"cluster_version"`
	ClusterVersionMax int `json:"cluster_version_max"` // the newest that this member supports
}

func newMember(endpoint *url.URL, source identitySource) *member {
	dialer := dial.New(connectTimeout)
	return &member{url: endpoint.String(), source: source, dialer: dialer, transport: &http.Transport{
		DialContext: dial.Timed(dialer.Dial),
		DialTLSContext: dial.Timed(func(ctx context.Context, network, address string) (net.Conn, error) {
			current := source.tls(refresh.Patience)
			config := current.Clone()
			config.ServerName = cmp.Or(config.ServerName, endpoint.Hostname())
			ctx, cancel := context.WithTimeout(ctx, connectTimeout)
			defer cancel()
			plain, err := dialer.Dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			secured := tls.Client(plain, config)
			if err := secured.HandshakeContext(ctx); err != nil {
				plain.Close()
				return nil, err
			}
			return securedConn{secured, current}, nil
		}),
		IdleConnTimeout:     idleTimeout,
		MaxIdleConnsPerHost: 64,
	}}
}

// open sends a request, and returns the body of a successful response. The error is an *Error only
// if a member of the client's cluster has sent an error response. open sets used.
func (m *member) open(ctx context.Context, r httpRequest, used *identity) (io.ReadCloser, error) {
	used.token = m.source.token.Read(tokenWaitMax)
	response, err := m.roundTrip(ctx, r, used)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, nil
	}
	if response.StatusCode == http.StatusNoContent && r.path == pathReport {
		response.Body.Close()
		return io.NopCloser(strings.NewReader("{}")), nil
	}
	var failure struct{ Error Problem }
	if decode(response.Body, &failure) != nil || failure.Error.Code == "" {
		return nil, fmt.Errorf("HTTP status %d without a Tenure error: check the port, scheme and path", response.StatusCode)
	}
	if response.StatusCode == http.StatusMisdirectedRequest {
		return nil, errMisdirected
	}
	return nil, m.failure(failure.Error, *used)
}

// roundTrip sends r once. If the transport chooses a stale connection, roundTrip closes that before
// anything is written to it, and asks for another.
func (m *member) roundTrip(ctx context.Context, r httpRequest, used *identity) (*http.Response, error) {
	for {
		isStale := false
		traced := dial.Trace(ctx, func(connection net.Conn) {
			if secured, ok := dial.Unwrap(connection).(securedConn); ok {
				used.tls = secured.config
			}
			isStale = !r.isKeepAlive && dial.Silence(connection) > staleAfter
			if isStale {
				connection.Close()
			} else if r.onConnection != nil {
				r.onConnection()
			}
		})
		request, err := m.newRequest(traced, r, used.token)
		if err != nil {
			return nil, err
		}
		if response, err := m.transport.RoundTrip(request); err == nil || !isStale {
			return response, err
		}
	}
}

func (m *member) newRequest(ctx context.Context, r httpRequest, token string) (*http.Request, error) {
	method, header := http.MethodGet, http.Header{"User-Agent": {"tenure-go"}}
	var content bytes.Buffer
	if r.body != nil {
		method = http.MethodPost
		header.Set("Content-Type", "application/json")
		if err := json.NewEncoder(&content).Encode(r.body); err != nil {
			return nil, err
		}
	}
	if r.clusterID != "" {
		// The transport reconnects unnoticed, and another cluster may have taken over the address.
		header.Set("Tenure-Cluster", r.clusterID)
	}
	if r.path == pathAcquire {
		header.Set("Tenure-Heartbeat", fmt.Sprint(heartbeatInterval.Milliseconds()))
	}
	if r.delayMax > 0 {
		header.Set("Tenure-Patience-Ms", fmt.Sprint(r.delayMax.Milliseconds()))
	}
	if token != "" {
		header.Set("Authorization", "Bearer "+token)
	}
	request, err := http.NewRequestWithContext(ctx, method, m.url+r.path, &content)
	if err == nil {
		request.Header = header
	}
	return request, err
}

// exchange is open for a response in JSON.
func (m *member) exchange(ctx context.Context, r httpRequest, result any) error {
	var used identity
	stream, err := m.open(ctx, r, &used)
	if err != nil {
		return err
	}
	if r.path != pathAcquire {
		return decode(stream, result)
	}
	// After a heartbeat, an error has status 200 too.
	var data json.RawMessage
	if err := decode(stream, &data); err != nil {
		return err
	}
	var failure struct{ Error Problem }
	if json.Unmarshal(data, &failure) == nil && failure.Error.Code != "" {
		return m.failure(failure.Error, used)
	}
	return json.Unmarshal(data, result)
}

func (m *member) hello(ctx context.Context, timeout time.Duration) (welcome, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no response within %v", timeout))
	defer cancel()
	var w welcome
	err := m.exchange(ctx, httpRequest{path: pathHello}, &w)
	if problemOf(err).is("not_found") {
		// Servers without this path report their cluster in the list of members.
		err = m.exchange(ctx, httpRequest{path: "/v1/members?stale=true"}, &w)
	}
	return w, err
}

// monitor pings the member from now until ctx ends, and calls abort if the member stops responding.
// It then sets failed to the address of the ping.
func (m *member) monitor(ctx context.Context, failed *dial.Remote, abort context.CancelCauseFunc) {
	for ctx.Err() == nil {
		var ping dial.Remote
		_, err := m.hello(ping.Track(ctx), pingTimeout)
		if err != nil && problemOf(err).Code == "" && ctx.Err() == nil {
			failed.Set(ping.Address())
			abort(fmt.Errorf("ping: %v", err))
		}
		select {
		case <-ctx.Done():
		case <-time.After(pingInterval):
		}
	}
}

func decode(body io.ReadCloser, result any) error {
	defer body.Close()
	data, err := io.ReadAll(io.LimitReader(body, responseMax))
	if err != nil {
		return err
	}
	return json.Unmarshal(data, result)
}
