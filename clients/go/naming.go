package tenure

// Never change this mapping: replicas of two versions, or in two languages, would no longer exclude
// each other. All clients test it with tests/conformance/names.json.

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// These sizes are in bytes. They are part of the mapping, so they stay if the cluster's limits rise.
const (
	joinedNameMax = 256
	plainPartMax  = 64
	readableMax   = 32
	partHashSize  = 16
)

// LeaseName makes a valid name from parts that may be any text, such as the data of a request.
//
//	LeaseName("billing", "account", "7") // billing/account/7
//	LeaseName("billing", "page", "a/b")  // billing/page/a-b~c14cddc033f64b9dea80ea675cf280a0
//
// It joins the parts with slashes. A part stays if it has 1 to 64 visible ASCII characters, without
// "/" or "~", and is not "." or "..". Any other part becomes its readable start and a hash of its
// bytes, which need not be valid UTF-8. Different parts give different names, and the clients of
// all languages give the same name.
func LeaseName(first string, rest ...string) string {
	parts := []string{mapPart(first)}
	for _, part := range rest {
		parts = append(parts, mapPart(part))
	}
	name := strings.Join(parts, "/")
	if len(name) > joinedNameMax {
		return parts[0] + "/~~" + hashText(name)
	}
	return name
}

func mapPart(part string) string {
	if isPlainPart(part) {
		return part
	}
	readable := strings.Join(strings.FieldsFunc(part, separatesWords), "-")
	return readable[:min(len(readable), readableMax)] + "~" + hashText(part)
}

func isPlainPart(part string) bool {
	if part == "" || part == "." || part == ".." || len(part) > plainPartMax {
		return false
	}
	return !strings.ContainsFunc(part, func(r rune) bool { return r <= ' ' || r == '/' || r >= '~' })
}

func separatesWords(r rune) bool {
	return !('0' <= r && r <= '9' || 'A' <= r && r <= 'Z' || 'a' <= r && r <= 'z')
}

func hashText(text string) string {
	digest := sha256.Sum256([]byte(text))
	return hex.EncodeToString(digest[:partHashSize])
}
