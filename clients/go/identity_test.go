package tenure_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"tenure"
)

func TestReplacedTokenGivesItsRightsAtOnce(t *testing.T) {
	proxy := proxyTo(shared.members[0].Clients)
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && r.Header.Get("Authorization") != "Bearer tenure-token-writer" {
			http.Error(w, `{"error":{"code":"forbidden"}}`, http.StatusForbidden)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(member.Close)
	file := t.TempDir() + "/token"
	check(os.WriteFile(file, []byte("tenure-token-reader"), 0o600))
	t.Setenv("TENURE_TOKEN_FILE", file)
	client := connect(t, tenure.Config{Endpoints: []string{member.URL}, RequestTimeout: testTimeout})
	equal(t, as[*tenure.Error](t, client.Do(ctx, t.Name(), noWork, longTTL)).Code, "forbidden")

	check(os.WriteFile(file, []byte("tenure-token-writer"), 0o600))
	equal(t, client.Do(ctx, t.Name(), noWork, longTTL), nil)
}
