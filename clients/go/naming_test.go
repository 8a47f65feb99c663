package tenure_test

import (
	"encoding/json"
	"os"
	"testing"

	"tenure"
)

func TestLeaseNameMatchesTheSharedVectors(t *testing.T) {
	if _, err := os.Stat("../../tests"); err != nil {
		t.Skip("a released copy of the module lacks the vectors")
	}
	var vectors []struct {
		Parts []string
		Name  string
	}
	check(json.Unmarshal(must(os.ReadFile("../../tests/conformance/names.json")), &vectors))
	equal(t, len(vectors) > 0, true)
	for _, vector := range vectors {
		equal(t, tenure.LeaseName(vector.Parts[0], vector.Parts[1:]...), vector.Name)
	}
}

func TestLeaseNameHashesInvalidUTF8AsItsBytes(t *testing.T) {
	equal(t, tenure.LeaseName("a", "x\xffy"), "a/x-y~ef6a25aa2dec2ef116960c4c20dce319")
}
