package tenure_test

// These tests are not parallel, because they change the environment.

import (
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"

	"tenure"
	"tenure/internal/credentials"
)

// A warning comes once in a process, so all runs of the test share this log.
var misspellings strings.Builder

func TestOnlyAMisspelledNamespaceVariableIsReported(t *testing.T) {
	config := tenure.Config{
		Endpoints: []string{shared.members[0].Clients},
		Logger:    slog.New(slog.NewTextHandler(&misspellings, nil)),
	}
	for name, isReported := range map[string]bool{
		"TENURE_NAMSPACE": true, "TENURE_NS": true, "TENURE_TOKN": false, "VENTURE_NS": false,
	} {
		t.Setenv(name, "1")
		open(t, config)
		equal(t, strings.Contains(misspellings.String(), name), isReported)
	}
}

func TestTokenFileIsFollowedFromAnotherDirectory(t *testing.T) {
	home, folder := must(os.Getwd()), t.TempDir()
	t.Setenv("TENURE_TOKEN_FILE", "token")
	check(os.WriteFile(folder+"/token", []byte("tenure-token-old"), 0o600))
	check(os.Chdir(folder))
	token, err := credentials.LoadToken("", slog.Default())
	check(os.Chdir(home))
	check(err)
	check(os.WriteFile(folder+"/token", []byte("tenure-token-new"), 0o600))
	until(t, func() bool { return token.Read(testTimeout) == "tenure-token-new" })
}

func TestTokenFromAPipeIsReadOnce(t *testing.T) {
	reader, writer, err := os.Pipe()
	check(err)
	defer reader.Close()
	must(writer.WriteString("tenure-token-old"))
	check(writer.Close())
	t.Setenv("TENURE_TOKEN_FILE", fmt.Sprint("/dev/fd/", reader.Fd()))
	var log strings.Builder
	token := must(credentials.LoadToken("", slog.New(slog.NewTextHandler(&log, nil))))
	equal(t, token.Read(testTimeout), "tenure-token-old")
	equal(t, log.String(), "")
}
