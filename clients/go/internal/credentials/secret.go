package credentials

// This file recognizes values that a message must not quote.

import (
	"encoding/base64"
	"regexp"
	"strings"
)

var (
	base64Run = regexp.MustCompile(`[\w+/-]{16,}`)
	urlSafe   = strings.NewReplacer("-", "+", "_", "/")
	// jsonObject also matches after a shell has escaped the quotes.
	jsonObject = regexp.MustCompile(`\{\s*\\?"\w+\\?"\s*:`)
	// unlikePath matches an opening brace, a second line, or a PEM block without its first line.
	unlikePath = regexp.MustCompile(`^[\s'"]*(\{|M[A-Za-z0-9+/]{63})|\n\s*\S`)
)

// pathShownMax is the length of the longest path that an error quotes.
const pathShownMax = 512

// IsSecret reports whether text contains a token, PEM data or a JSON object, also in base64.
func IsSecret(text string) bool {
	if hasToken(text) || strings.Contains(text, "-----BEGIN") || jsonObject.MatchString(text) {
		return true
	}
	for _, run := range base64Run.FindAllString(lineBreaks.ReplaceAllString(text, ""), -1) {
		// After an error, decoded has the part before it. UTF-16 adds zeros.
		decoded, _ := base64.RawStdEncoding.DecodeString(urlSafe.Replace(run))
		if IsSecret(strings.ReplaceAll(string(decoded), "\x00", "")) {
			return true
		}
	}
	return false
}

// mayBeContent reports whether a path that cannot be read may be the content of a file instead.
func mayBeContent(path string) bool {
	return len(path) > pathShownMax || unlikePath.MatchString(path) || IsSecret(path)
}
