package credentials

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"tenure/internal/clock"
	"tenure/internal/refresh"
)

const (
	tokenPrefix        = "tenure-token-"
	jwtPrefix          = "eyJ"
	tokenLength        = 103 // of a token that a cluster has issued
	signatureLengthMin = 86  // of a JWT: 64 bytes in base64url
)

var tokenPattern = regexp.MustCompile(`^[!-~]+$`)

// Token is the source of a bearer token. The zero value has none.
type Token struct {
	first string
	file  *tokenFile // nil if the token cannot change
}

type tokenFile struct {
	source File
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
	} else if file := fileInVariable("TENURE_TOKEN_FILE"); file.Path != "" {
		return followFile(file, log)
	}
	return t, err
}

func followFile(file File, log *slog.Logger) (Token, error) {
	file, isRegular := file.locate()
	read := func() (string, error) { return readToken(file) }
	first, err := read()
	if !isRegular {
		return Token{first: first}, err
	}
	return newFileToken(first, file, log, read), err
}

func newFileToken(first string, source File, log *slog.Logger, read func() (string, error)) Token {
	return Token{first, &tokenFile{source: source, read: read, log: log, loaded: refresh.Of(first)}}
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
		err = fmt.Errorf("%s has only a part of a token", t.file.source)
	}
	if err != nil && !t.file.warned.Swap(true) {
		t.file.log.Warn("tenure: the token file is unusable; keeping the previous token", "error", err)
	}
	return token, err
}

// isCutOff reports whether a token is too short to replace previous.
func isCutOff(token, previous string) bool {
	if strings.HasPrefix(token, jwtPrefix) {
		parts := strings.Split(token, ".")
		return len(parts) != 3 || len(parts[2]) < signatureLengthMin
	}
	return len(token) < min(len(previous), tokenLength)
}

// HasToken reports whether the text contains a token or a JWT.
func HasToken(text string) bool {
	return strings.Contains(text, tokenPrefix) || strings.Contains(text, jwtPrefix)
}

func readToken(file File) (string, error) {
	text, err := file.readSecret()
	if err != nil {
		return "", err
	}
	return parseToken(file.String(), text)
}

func parseToken(source, text string) (string, error) {
	text = strings.TrimSpace(text)
	if !tokenPattern.MatchString(text) {
		return "", fmt.Errorf("%s must hold only a token, which is one word of visible ASCII: "+
			"create one with `tenure token create`", source)
	}
	return text, nil
}
