package credentials

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"tenure/internal/clock"
	"tenure/internal/refresh"
)

const (
	tokenPrefix        = "tenure-token-"
	tokenLength        = 103 // of a token that a cluster has issued
	signatureLengthMin = 86  // of a JWT: 64 bytes in base64url
)

var (
	jwtPattern   = regexp.MustCompile(`\beyJ[\w-]*\.[\w-]+\.[\w-]+`)
	tokenPattern = regexp.MustCompile("^(" + tokenPrefix + "[A-Za-z0-9-]+|" + jwtPattern.String() + ")$")
)

// Token is the source of a bearer token. The zero value has none.
type Token struct {
	first string
	file  *tokenFile // nil if the token cannot change
}

type tokenFile struct {
	path   string
	read   func() (string, error)
	log    *slog.Logger
	loaded *refresh.Value[string]
	warned atomic.Bool
	readAt atomic.Int64 // the clock.Instant at which the latest read began
}

// LoadToken returns the given bearer token, or else that of the environment, if there is one.
func LoadToken(given string, log *slog.Logger) (t Token, err error) {
	if given != "" {
		t.first, err = parseToken("Config.Credential", given)
	} else if text := os.Getenv("TENURE_CREDENTIAL"); text != "" {
		t.first, err = parseToken("TENURE_CREDENTIAL", text)
	} else if path := os.Getenv("TENURE_TOKEN_FILE"); path != "" {
		return followFile(path, log)
	} else if text := os.Getenv("TENURE_TOKEN"); hasToken(text) {
		// The form matters, because `tenure run` puts the fencing token in this variable.
		t.first, err = parseToken("TENURE_TOKEN", text)
	}
	return t, err
}

func followFile(path string, log *slog.Logger) (Token, error) {
	path, isRegular := locate(path)
	read := func() (string, error) { return readToken(path, log) }
	first, err := read()
	if !isRegular {
		return Token{first: first}, err
	}
	return newFileToken(first, path, log, read), err
}

func newFileToken(first, path string, log *slog.Logger, read func() (string, error)) Token {
	return Token{first, &tokenFile{path: path, read: read, log: log, loaded: refresh.Of(first)}}
}

// locate returns the path for later reads, and whether the file allows them.
func locate(path string) (string, bool) {
	info, err := os.Stat(path)
	isRegular := err == nil && info.Mode().IsRegular() // A pipe has no second content.
	if absolute, err := filepath.Abs(path); err == nil && isRegular {
		path = absolute // The program may change its working directory.
	}
	return path, isRegular
}

// IsSet reports whether there is a token.
func (t Token) IsSet() bool { return t.first != "" }

// FinalExpiry returns when the token expires, if it is a JWT that the client cannot replace.
func (t Token) FinalExpiry() (time.Time, bool) {
	parts := strings.Split(t.first, ".")
	if t.file != nil || len(parts) != 3 {
		return time.Time{}, false
	}
	var claims struct{ Exp float64 }
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(payload, &claims) != nil {
		return time.Time{}, false
	}
	return time.Unix(int64(claims.Exp), 0), claims.Exp != 0
}

// Read returns the current token, or "". If its file is unusable or slow, Read returns the last good
// token, after at most waitMax.
func (t Token) Read(waitMax time.Duration) string {
	if t.file == nil {
		return t.first
	}
	ctx, cancel := context.WithTimeout(context.Background(), waitMax)
	defer cancel()
	token, _ := t.file.loaded.GetWithin(ctx, max(waitMax, refresh.Timeout), t.reload) // With a last good result, Get cannot fail.
	return token
}

// Recent is Read, unless the file was read within ageMax. It then returns the last good token.
func (t Token) Recent(ageMax, waitMax time.Duration) string {
	if t.file != nil && clock.Now()-clock.Instant(t.file.readAt.Load()) < ageMax {
		return t.file.loaded.Last()
	}
	return t.Read(waitMax)
}

func (t Token) reload() (string, error) {
	t.file.readAt.Store(int64(clock.Now()))
	token, err := t.file.read()
	if err == nil && isCutOff(token, t.first) {
		err = fmt.Errorf("%s has only a part of a token", t.file.path)
	}
	if err != nil && !t.file.warned.Swap(true) {
		t.file.log.Warn("tenure: the token file is unusable; keeping the previous token", "error", err)
	}
	return token, err
}

// isCutOff reports whether a well-formed token is too short to replace previous.
func isCutOff(token, previous string) bool {
	if parts := strings.Split(token, "."); len(parts) == 3 {
		return len(parts[2]) < signatureLengthMin
	}
	return len(token) < min(len(previous), tokenLength)
}

// hasToken reports whether text contains a token or a JWT.
func hasToken(text string) bool {
	return strings.Contains(text, tokenPrefix) || jwtPattern.MatchString(text)
}

func readToken(path string, log *slog.Logger) (string, error) {
	text, err := readSecret(path, log)
	if err != nil {
		return "", fmt.Errorf("TENURE_TOKEN_FILE: %w", err)
	}
	return parseToken(path, text)
}

func parseToken(source, text string) (string, error) {
	text = strings.Trim(text, "\ufeff \t\r\n")
	if !tokenPattern.MatchString(text) {
		return "", fmt.Errorf("%s has no valid token: create one with `tenure token create`", source)
	}
	return text, nil
}
