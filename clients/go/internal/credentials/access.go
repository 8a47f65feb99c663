package credentials

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
)

// AccessFile is the content of the file in TENURE_ACCESS_FILE. The zero value means no file.
// The endpoints, the namespace and the CA are parsed where they are used.
type AccessFile struct {
	Path      string
	Endpoints []string // not empty
	Namespace string   // "" if the file has none
	ca        string   // PEM text, or ""
	token     string
	isRegular bool // whether the file can be read again
}

// LoadAccessFile reads the file, if the variable names one. No error quotes its content.
func LoadAccessFile(log *slog.Logger) (AccessFile, error) {
	path := os.Getenv("TENURE_ACCESS_FILE")
	if path == "" {
		return AccessFile{}, nil
	}
	if _, err := os.Stat(path); err != nil && mayBeContent(path) {
		return AccessFile{}, errors.New("TENURE_ACCESS_FILE must be a path: write its value, without base64, to a file with mode 0600")
	}
	return readAccessFile(path, log)
}

// String names the file in messages.
func (a AccessFile) String() string { return "TENURE_ACCESS_FILE " + a.Path }

func readAccessFile(path string, log *slog.Logger) (a AccessFile, err error) {
	a.Path, a.isRegular = locate(path)
	text, err := readSecret(a.Path, log)
	if err != nil {
		return a, fmt.Errorf("TENURE_ACCESS_FILE: %w", err)
	}
	// A struct would also match unknown fields such as "Token". The decoder's errors quote the file.
	var fields map[string]json.RawMessage
	if json.Unmarshal([]byte(text), &fields) != nil || fields == nil {
		return a, fmt.Errorf("%s is not a JSON object", a)
	}
	if json.Unmarshal(fields["endpoints"], &a.Endpoints) != nil || len(a.Endpoints) == 0 {
		return a, fmt.Errorf(`%s: "endpoints" must be a list of one or more strings`, a)
	}
	for name, value := range map[string]*string{"ca": &a.ca, "namespace": &a.Namespace, "token": &a.token} {
		if fields[name] != nil && json.Unmarshal(fields[name], value) != nil {
			return a, fmt.Errorf("%s: %q must be a string", a, name)
		}
	}
	if string(fields["namespace"]) == `""` {
		return a, fmt.Errorf(`%s: "namespace" is not a valid name`, a)
	}
	a.token, err = parseToken(a.String(), a.token)
	return a, err
}

// ReadAgain returns the current content, or an error if it is invalid or has another namespace.
func (a AccessFile) ReadAgain(log *slog.Logger) (AccessFile, error) {
	if !a.isRegular {
		return a, nil
	}
	current, err := readAccessFile(a.Path, log)
	if err == nil && current.Namespace != a.Namespace {
		err = fmt.Errorf("%s has another namespace: restart the program to use it", a)
	}
	if err == nil && current.ca != "" && current.ca != a.ca {
		_, err = readPEM(`"ca" in `+a.String(), func(string) (string, error) { return current.ca, nil })
	}
	return current, err
}

// Token returns a source that follows the file's token.
func (a AccessFile) Token(log *slog.Logger) Token {
	if !a.isRegular {
		return Token{first: a.token}
	}
	return newFileToken(a.token, a.Path, log, func() (string, error) {
		current, err := a.ReadAgain(log)
		return current.token, err
	})
}
