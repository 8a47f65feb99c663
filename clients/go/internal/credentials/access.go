package credentials

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"time"
)

const (
	accessVariable = "TENURE_ACCESS_FILE"
	pollInterval   = 50 * time.Millisecond
)

// AccessFile is the content of the file in TENURE_ACCESS_FILE. The zero value means no file.
// The endpoints, the namespace and the CA are parsed where they are used.
type AccessFile struct {
	File
	Endpoints []string // not empty
	Namespace string   // "" if the file has none
	ca        string   // PEM text, or ""
	token     string
	isRegular bool // whether the file can be read again
}

// AwaitAccessFile waits while the file that the variable names does not exist.
func AwaitAccessFile(limit time.Duration, log *slog.Logger) {
	file := fileInVariable(accessVariable)
	isMissing := func() bool {
		_, err := os.Stat(file.Path)
		return errors.Is(err, fs.ErrNotExist)
	}
	if file.Path == "" || !isMissing() {
		return
	}
	log.Warn(fmt.Sprintf("tenure: %s does not exist; waiting up to %v for it", file, limit))
	for began := time.Now(); isMissing() && time.Since(began) < limit; {
		time.Sleep(pollInterval)
	}
}

// LoadAccessFile reads the file, if the variable names one.
func LoadAccessFile() (AccessFile, error) {
	file := fileInVariable(accessVariable)
	if file.Path == "" {
		return AccessFile{}, nil
	}
	return readAccessFile(file)
}

func readAccessFile(file File) (a AccessFile, err error) {
	a.File, a.isRegular = file.locate()
	text, err := a.readSecret()
	if err != nil {
		return a, err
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
	a.token, err = parseToken(a.Field("token"), a.token)
	return a, err
}

// HasCA reports whether the file has a CA.
func (a AccessFile) HasCA() bool { return a.ca != "" }

// Field names a field of the file in messages.
func (a AccessFile) Field(name string) string { return fmt.Sprintf("%q of %s", name, a) }

// ReadAgain returns the current content, or an error if it is invalid or has another namespace.
func (a AccessFile) ReadAgain() (AccessFile, error) {
	if !a.isRegular {
		return a, nil
	}
	current, err := readAccessFile(a.File)
	if err == nil && current.Namespace != a.Namespace {
		err = fmt.Errorf("%s has another namespace: restart the program to use it", a)
	}
	if err == nil && current.ca != "" && current.ca != a.ca {
		_, err = parseCA(a.Field("ca"), current.ca)
	}
	return current, err
}

// Token returns a source that follows the file's token.
func (a AccessFile) Token(log *slog.Logger) Token {
	if !a.isRegular {
		return Token{first: a.token}
	}
	return newFileToken(a.token, a.File, log, func() (string, error) {
		current, err := a.ReadAgain()
		return current.token, err
	})
}
