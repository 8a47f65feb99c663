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

func TestConfigOverridesTheAccessFileAndTheVariables(t *testing.T) {
	t.Setenv("TENURE_ACCESS_FILE", secretFile(t, `{"endpoints":["127.0.0.1:1"],"namespace":"a","token":"t"}`))
	t.Setenv("TENURE_ENDPOINTS", "127.0.0.1:2")
	t.Setenv("TENURE_NAMESPACE", "b")
	t.Setenv("TENURE_CREDENTIAL", "other")
	config := tenure.Config{Endpoints: []string{"127.0.0.1:3"}, Namespace: "c"}
	expectSafeError(t, config, "TENURE_CREDENTIAL", "TENURE_ACCESS_FILE")
	config.Credential = "own"
	open(t, config)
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
