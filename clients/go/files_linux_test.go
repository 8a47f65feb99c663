package tenure_test

import (
	"fmt"
	"os"
	"syscall"
	"testing"

	"tenure"
)

func TestLocksDoNotEachReadTheAccessFile(t *testing.T) {
	file := t.TempDir() + "/access.json"
	content := fmt.Sprintf(`{"token":"tenure-token-a","endpoints":[%q]}`, shared.members[0].Clients)
	check(os.WriteFile(file, []byte(content), 0o600))
	t.Setenv("TENURE_ACCESS_FILE", file)
	client := connect(t, tenure.Config{RequestTimeout: testTimeout})
	events := must(syscall.InotifyInit1(syscall.IN_NONBLOCK | syscall.IN_CLOEXEC))
	defer syscall.Close(events)
	must(syscall.InotifyAddWatch(events, file, syscall.IN_OPEN))

	// until pauses between the cycles, so four of them outlast endpointsInterval.
	cyclesSinceRead := 0
	until(t, func() bool {
		check(client.Do(ctx, t.Name(), noWork, longTTL))
		cyclesSinceRead++
		if _, err := syscall.Read(events, make([]byte, 4096)); err != syscall.EAGAIN {
			cyclesSinceRead = 0
		}
		return cyclesSinceRead == 4
	})
}
