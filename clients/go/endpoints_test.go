package tenure_test

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"testing"

	"tenure"
)

func TestAccessFileCannotAddAPlainEndpointBesideTLS(t *testing.T) {
	file := filepath.Join(t.TempDir(), "access.json")
	write := func(endpoints string) {
		check(os.WriteFile(file, []byte(`{"token":"eyJh.eyJz.c2ln","endpoints":[`+endpoints+`]}`), 0o600))
	}
	write(`"https://127.0.0.1:1"`)
	t.Setenv("TENURE_ACCESS_FILE", file)
	client := must(tenure.Open(tenure.Config{TLS: &tls.Config{}}))
	defer client.Close()
	write(`"https://127.0.0.1:1","https://127.0.0.1:2"`)
	until(t, func() bool { return len(tenure.ReadEndpoints(client)) == 2 })
	write(`"https://127.0.0.1:1","https://127.0.0.1:2","127.0.0.1:3"`)
	equal(t, len(tenure.ReadEndpoints(client)), 2)
}
