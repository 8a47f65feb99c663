package tenuretest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"tenure"
	"tenure/internal/kit"
)

const (
	fireTimeout  = time.Minute
	pollInterval = 50 * time.Millisecond
	// An attempt is "lost" from the end of its grant until its report, which gets this long to arrive.
	reportWait = 10 * time.Second
)

// httpClient uses no proxy, and leaves no connection open after a test.
var httpClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// Attempt is the result of [Server.Fire].
type Attempt struct {
	Key    string // of the occurrence
	State  string // as in `tenure jobs`, such as "succeeded", "failed", "timed_out" or "terminated"
	Reason string // why it did not succeed
}

// Fire runs a job of [tenure.Client.Schedule] now, under a new key, and returns the end of its first
// attempt. A failed attempt is not an error. The namespace is that of [Server.Lose].
//
// Fire waits for the program to call Schedule, and then for the job. It gives up when ctx ends, or
// after a minute if ctx has no deadline.
func (s *Server) Fire(ctx context.Context, name string) (Attempt, error) {
	return s.FireIn(ctx, "", name)
}

// FireIn is like [Server.Fire], in this namespace.
func (s *Server) FireIn(ctx context.Context, namespace, name string) (Attempt, error) {
	namespace, err := kit.Namespace(cmp.Or(namespace, s.sharedNamespace))
	if err != nil {
		return Attempt{}, err
	}
	if _, hasDeadline := ctx.Deadline(); !hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, fireTimeout)
		defer cancel()
	}
	job := firedJob{endpoint: s.Endpoint, Namespace: namespace, Name: name}
	key, err := job.requestRun(ctx)
	attempt := Attempt{Key: key}
	if err == nil {
		err = job.awaitEnd(ctx, &attempt)
	}
	if err != nil {
		return attempt, fmt.Errorf("tenuretest: job %q in namespace %q: %w", name, namespace, err)
	}
	return attempt, nil
}

// firedJob is also the body of the request for a run.
type firedJob struct {
	endpoint  string
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
}

func (j firedJob) requestRun(ctx context.Context) (key string, _ error) {
	body, _ := json.Marshal(j) // Strings always have an encoding.
	for ; ctx.Err() == nil; time.Sleep(pollInterval) {
		var run struct{ Key string }
		err := j.send(ctx, http.MethodPost, "run", body, &run)
		var refusal *tenure.Error
		isUnregistered := errors.As(err, &refusal) && refusal.Code == "not_found"
		if !isUnregistered && ctx.Err() == nil {
			return run.Key, err
		}
	}
	return "", fmt.Errorf("no scheduler has registered it (%w): call Schedule with this name, "+
		"or give the program's namespace to FireIn", ctx.Err())
}

func (j firedJob) awaitEnd(ctx context.Context, attempt *Attempt) error {
	lastAlive := time.Now()
	for ; ctx.Err() == nil; time.Sleep(pollInterval) {
		if err := j.update(ctx, attempt); err != nil && ctx.Err() == nil {
			return err
		}
		if attempt.State == "" || attempt.State == "running" {
			lastAlive = time.Now()
		} else if attempt.State != "lost" || time.Since(lastAlive) > reportWait {
			return nil
		}
	}
	if attempt.State == "" {
		return fmt.Errorf("no scheduler has started %s (%w): check that Schedule still runs", attempt.Key, ctx.Err())
	}
	return fmt.Errorf("%s has not ended (%w): give Fire a later deadline", attempt.Key, ctx.Err())
}

// update reads the oldest attempt with this key, because a retry may already have begun.
func (j firedJob) update(ctx context.Context, attempt *Attempt) error {
	var page struct {
		Jobs []struct {
			Attempts []struct{ Occurrence, State, Token string }
			Reasons  map[string]string
		}
	}
	query := url.Values{"namespace": {j.Namespace}, "name": {j.Name}}
	if err := j.send(ctx, http.MethodGet, "records?"+query.Encode(), nil, &page); err != nil || len(page.Jobs) == 0 {
		return err
	}
	for _, reported := range slices.Backward(page.Jobs[0].Attempts) {
		if reported.Occurrence == attempt.Key {
			attempt.State = reported.State
			attempt.Reason = page.Jobs[0].Reasons[reported.Token]
			break
		}
	}
	return nil
}

func (j firedJob) send(ctx context.Context, method, route string, body []byte, result any) error {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+j.endpoint+"/v1/jobs/"+route, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := httpClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK {
		return json.NewDecoder(response.Body).Decode(result)
	}
	var failure struct{ Error tenure.Problem }
	if json.NewDecoder(response.Body).Decode(&failure) != nil {
		return fmt.Errorf("HTTP status %d without a Tenure error", response.StatusCode)
	}
	return &tenure.Error{Kind: tenure.ErrRefused, Problem: failure.Error}
}
