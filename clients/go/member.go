package tenure

import (
	"bytes"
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
	"sync"
	"time"

	"tenure/internal/clock"
	"tenure/internal/credentials"
	"tenure/internal/dial"
	"tenure/internal/transport"
)

const pathHello = "/v1/hello"

// agent tells members this client's version. A release checks that it is the project's.
const agent = "tenure-go/0.1.5"

var (
	errMisdirected = errors.New("the endpoint now belongs to another cluster")
	// errFull is the cause of an "overloaded" that calls for another member.
	errFull = errors.New("the member has refused a new connection")
)

// member sends HTTP requests to one endpoint. It follows no redirect and uses no proxy.
type member struct {
	liveness
	url       string
	isSecured bool // the endpoint uses TLS
	cluster   *cluster
	source    identitySource
	dialer    *dial.Dialer
	pool      *transport.Pool
	listeners listeners
}

// httpRequest is one request to a member.
type httpRequest struct {
	clusterID string // empty for a hello
	path      string
	body      *command // nil for a GET
	need      transport.Need
	delayMax  time.Duration // how long the member may delay an extend
	monitor   *monitor      // set for an acquire or a wait

	// prepare is optional. It is called once, when the request has a connection, and can still change
	// the request. After an error, nothing is sent.
	prepare func(*httpRequest) error
}

type welcome struct {
	Cluster      string   `json:"cluster"`
	Predecessors []string `json:"predecessors"`
	Holder       string   `json:"holder"` // the only holder that the credential may use, if any
}

// newMember returns a member whose dials end when the cluster closes.
func newMember(c *cluster, endpoint *url.URL) *member {
	m := &member{url: endpoint.String(), isSecured: usesTLS(endpoint), cluster: c, source: c.source, dialer: dial.New(connectTimeout)}
	m.pool = transport.NewPool(func(ctx context.Context, offersHTTP2 bool) (net.Conn, error) {
		ctx, cancel := endingWith(ctx, c.ctx, ErrClosed)
		defer cancel()
		return m.connect(ctx, endpoint, offersHTTP2)
	}, func() bool { return c.leases.Load() > 0 })
	m.dialer.OnLeave = m.leaveAddress
	return m
}

// open sends a request, and returns the body of a successful response. The error is an *Error only
// if a member of the client's cluster has sent an error response. open sets used.
func (m *member) open(ctx context.Context, r httpRequest, used *identity) (io.ReadCloser, error) {
	response, err := m.roundTrip(ctx, r, used)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK {
		return heardBody{response.Body, &m.liveness, r.monitor}, nil
	}
	if response.StatusCode == http.StatusNoContent && hasEmptyReply(r.path) {
		m.hear()
		response.Body.Close()
		return io.NopCloser(strings.NewReader("{}")), nil
	}
	problem := readProblem(response)
	if problem.Code == "" {
		return nil, fmt.Errorf("HTTP status %d without a Tenure error: check the port, scheme and path", response.StatusCode)
	}
	m.hear()
	if response.StatusCode == http.StatusMisdirectedRequest {
		return nil, errMisdirected
	}
	if problem.is("overloaded") && response.Close {
		return nil, &Error{Kind: problem.kind(), Problem: problem, cause: errFull}
	}
	return nil, m.failure(problem, *used)
}

// readProblem returns the zero Problem if the response is not Tenure's. It closes the connection to
// a member that cannot serve, because a load balancer may choose another member for the next one.
func readProblem(response *http.Response) Problem {
	defer response.Body.Close()
	var failure struct{ Error Problem }
	if decode(response.Body, &failure) != nil {
		failure.Error = Problem{}
	}
	problem := failure.Error
	canServe := problem.isRefusal() && !problem.is("unauthenticated") || problem.is("overloaded", "late")
	if !canServe || response.StatusCode == http.StatusMisdirectedRequest {
		response.Close = true
	}
	return problem
}

// roundTrip sends a command once. It repeats a read once if a used connection fails, because the
// member may have just closed it.
func (m *member) roundTrip(ctx context.Context, r httpRequest, used *identity) (*http.Response, error) {
	r.need.IsShared = m.isSecured && (r.need.IsShared || !r.need.IsLong && m.cluster.sharers.Load() > 0)
	for canRepeat := r.body == nil; ; canRepeat = false {
		dial.Note(ctx, nil)
		conn, err := m.pool.Get(ctx, r.need)
		if err != nil {
			return nil, err
		}
		dial.Note(ctx, conn.Socket)
		if secured, ok := conn.Socket.(securedConn); ok {
			used.tls = secured.config
		}
		if conn.HasAnswered {
			used.token = m.source.token.Recent(fileAgeMax, fileWaitMax)
		} else {
			used.token = m.source.token.Read(fileWaitMax)
		}
		request, err := m.newRequest(ctx, &r, used.token)
		if err != nil {
			conn.Return()
			return nil, err
		}
		response, err := conn.RoundTrip(request)
		if err == nil || !canRepeat || !conn.HasAnswered || ctx.Err() != nil {
			return response, err
		}
		r.prepare = nil
	}
}

func (m *member) newRequest(ctx context.Context, r *httpRequest, token string) (*http.Request, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if r.prepare != nil {
		if err := r.prepare(r); err != nil {
			return nil, err
		}
	}
	method, header := http.MethodGet, http.Header{"User-Agent": {agent}}
	var content bytes.Buffer
	if r.body != nil {
		method = http.MethodPost
		header.Set("Content-Type", "application/json")
		if err := json.NewEncoder(&content).Encode(r.body); err != nil {
			return nil, err
		}
	}
	if r.clusterID != "" {
		// The pool reconnects unnoticed, and another cluster may have taken over the address.
		header.Set("Tenure-Cluster", r.clusterID)
	}
	if r.monitor != nil {
		header.Set("Tenure-Heartbeat", fmt.Sprint(r.monitor.interval.Milliseconds()))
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
	defer stream.Close()
	if r.monitor == nil {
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
	ctx, cancel := clock.WithRunningTimeout(ctx, timeout, errNoResponse)
	defer cancel()
	var w welcome
	need := transport.Need{Priority: transport.Extend}
	err := m.exchange(ctx, httpRequest{path: pathHello, need: need}, &w)
	return w, err
}

func decode(body io.Reader, result any) error {
	data, err := io.ReadAll(io.LimitReader(body, responseMax))
	if err != nil {
		return err
	}
	return json.Unmarshal(data, result)
}

// listeners limits how many abandoned claims stay open at one member. The client closes the others,
// but a stalled member can still execute them when it resumes. When an open claim ends, the member may
// have resumed, so the search for the grants of the closed claims starts.
type listeners struct {
	mu       sync.Mutex
	open     map[*attempt]bool // at most listenersMax
	searches []func()          // for the closed claims; empty if open is
}

// admit reports whether a may stay open. If not, the next call of remove starts search.
func (l *listeners) admit(a *attempt, search func()) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.open[a] && len(l.open) >= listenersMax {
		l.searches = append(l.searches, search)
		return false
	}
	if l.open == nil {
		l.open = map[*attempt]bool{}
	}
	l.open[a] = true
	return true
}

func (l *listeners) remove(a *attempt) {
	l.mu.Lock()
	delete(l.open, a)
	searches := l.searches
	l.searches = nil
	l.mu.Unlock()
	for _, search := range searches {
		search()
	}
}

// This section lets a client continue when its token or certificate has been replaced in its file.

// errRenewed is the cause of a refusal that calls for an immediate retry.
var errRenewed = errors.New("the credential has been replaced since")

// identitySource supplies the current credentials of a client.
type identitySource struct {
	token credentials.Token
	tls   func(timeout time.Duration) *tls.Config // for a new connection; nil if no endpoint uses TLS
}

// identity has the credentials of one request.
type identity struct {
	token string
	tls   *tls.Config // a result of identitySource.tls; nil without TLS
}

// securedConn remembers the settings of its handshake.
type securedConn struct {
	*tls.Conn
	config *tls.Config
}

// failure returns the error for an error response. If the member has refused the credential, it
// reads the files again. That includes "forbidden", because a new token may have more rights.
func (m *member) failure(problem Problem, used identity) error {
	failure := &Error{Kind: problem.kind(), Problem: problem}
	switch {
	case !problem.is("unauthenticated", "forbidden"):
	case problem.is("unauthenticated") && used.tls != nil && used.tls != m.source.tls(connectTimeout):
		m.pool.CloseIdle()
		failure.cause = errRenewed
	case used.token != m.source.token.Read(connectTimeout):
		failure.cause = errRenewed
	}
	return failure
}
