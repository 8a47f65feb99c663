package tenure_test

// These tests are not parallel, because they change the environment.

import (
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"tenure"
	"tenure/internal/credentials"
)

// secretFile writes a file whose path must not appear in a message.
func secretFile(t *testing.T, content string) string {
	path := t.TempDir() + "/s3cret"
	check(os.WriteFile(path, []byte(content), 0o600))
	return path
}

func expectSafeError(t *testing.T, config tenure.Config, words ...string) {
	t.Helper()
	err := failure(tenure.Open(config))
	is(t, err, tenure.ErrInvalid)
	for _, word := range words {
		if !strings.Contains(err.Error(), word) || strings.Contains(err.Error(), "s3cret") {
			t.Fatalf("got %v, want %q and no secret", err, word)
		}
	}
}

func TestMissingFileIsNamedByItsSetting(t *testing.T) {
	config := tenure.Config{Endpoints: []string{"https://127.0.0.1:1"}, CAFile: "s3cret", RequestTimeout: time.Millisecond}
	expectSafeError(t, config, "Config.CAFile must be a file's path")
	is(t, failure(tenure.Open(config)), fs.ErrNotExist)
	config.CAFile = ""
	for _, variable := range []string{"TENURE_CA", "TENURE_TOKEN_FILE", "TENURE_ACCESS_FILE"} {
		t.Setenv(variable, "s3cret")
		expectSafeError(t, config, variable+" must be a file's path")
	}
}

func TestTokenFileHoldsOneWordInUTF8(t *testing.T) {
	t.Setenv("TENURE_TOKEN_FILE", secretFile(t, "\ufefftenure-token-a\r\n"))
	equal(t, must(credentials.LoadToken("", slog.Default())).Read(testTimeout), "tenure-token-a")
	for content, cause := range map[string]string{
		"":                   "one word",
		"s3cret\ns3cret":     "one word",
		"s3cret # comment":   "one word",
		"s3cret\x00":         "one word",
		"\xff\xfes\x003\x00": "is not UTF-8",
	} {
		t.Setenv("TENURE_TOKEN_FILE", secretFile(t, content))
		expectSafeError(t, tenure.Config{}, "TENURE_TOKEN_FILE", cause)
	}
}

func TestHalfWrittenJWTDoesNotReplaceTheToken(t *testing.T) {
	payload := "eyJh." + strings.Repeat("p", 200)
	complete := payload + "." + strings.Repeat("s", 86)
	file := secretFile(t, complete)
	t.Setenv("TENURE_TOKEN_FILE", file)
	token := must(credentials.LoadToken("", slog.Default()))
	for _, part := range []string{payload, complete[:len(complete)-1]} {
		check(os.WriteFile(file, []byte(part), 0o600))
		equal(t, token.Read(testTimeout), complete)
	}
}

func TestDamagedPEMIsRefused(t *testing.T) {
	config := newSecured(t).config
	for field, path := range map[string]*string{"CAFile": &config.CAFile, "CertFile": &config.CertFile, "KeyFile": &config.KeyFile} {
		valid := *path
		*path = secretFile(t, strings.ReplaceAll(string(must(os.ReadFile(valid))), "\n", `\n`))
		expectSafeError(t, config, "Config."+field+" must hold", "PEM")
		*path = valid
	}
	ca := string(must(os.ReadFile(config.CAFile)))
	config.CAFile = secretFile(t, ca+ca[:100])
	expectSafeError(t, config, "Config.CAFile must hold")
}

func TestMalformedEndpointIsNotQuoted(t *testing.T) {
	token := "tenure-token-" + strings.Repeat("s3cret", 15)
	for _, entry := range []string{"me:s3cret@localhost", "localhost:s3cret", token} {
		expectSafeError(t, tenure.Config{Endpoints: []string{"localhost", entry}}, "Config.Endpoints: entry 2")
	}
}
