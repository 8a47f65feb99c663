// Package credentials loads bearer tokens and certificates. A message names the setting, and quotes
// neither the content nor the path, because the path may be a pasted secret.
package credentials

import (
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"unicode/utf8"
)

// File is a file that a setting names.
type File struct {
	Setting string // a variable, or a field of Config
	Path    string // "" if the setting is unset
}

// ChooseFile returns the file that a field of Config names, or else that of the variable.
func ChooseFile(path, field, variable string) File {
	if path != "" {
		return File{Setting: "Config." + field, Path: path}
	}
	return fileInVariable(variable)
}

func fileInVariable(variable string) File { return File{Setting: variable, Path: os.Getenv(variable)} }

// String names the file in messages.
func (f File) String() string { return "the file in " + f.Setting }

// locate returns the file for later reads, and whether it allows them.
func (f File) locate() (File, bool) {
	info, err := os.Stat(f.Path)
	isRegular := err == nil && info.Mode().IsRegular() // A pipe has no second content.
	if absolute, err := filepath.Abs(f.Path); err == nil && isRegular {
		f.Path = absolute // The program may change its working directory.
	}
	return f, isRegular
}

// read returns the text without a byte-order mark.
func (f File) read() (string, error) {
	data, err := os.ReadFile(f.Path)
	if err != nil {
		// Unwrap drops the *fs.PathError, which has the path.
		return "", fmt.Errorf("%s must be a file's path: %w", f.Setting, errors.Unwrap(err))
	}
	if !utf8.Valid(data) {
		return "", fmt.Errorf("%s is not UTF-8; save it as UTF-8", f)
	}
	return strings.TrimPrefix(string(data), "\ufeff"), nil
}

// reported has each File that a warning has named.
var reported sync.Map

// readSecret is read for a file that other users must not be able to change. If they can read it,
// it warns once: Kubernetes and Docker mount secrets with mode 0644 or 0444.
func (f File) readSecret(log *slog.Logger) (string, error) {
	info, err := os.Stat(f.Path)
	if err == nil && info.Mode().IsRegular() && info.Mode()&0o037 != 0 && runtime.GOOS != "windows" {
		mode := fmt.Sprintf("%04o", info.Mode().Perm())
		if info.Mode()&0o022 != 0 {
			return "", fmt.Errorf("other users can change %s (mode %s): use chmod 600", f, mode)
		}
		if _, isKnown := reported.LoadOrStore(f, true); !isKnown {
			log.Warn("tenure: other users can read a secret file; use chmod 600", "setting", f.Setting, "mode", mode)
		}
	}
	return f.read()
}

// isCompletePEM reports whether every block can be decoded. Go's loaders skip the others, and would
// accept a half-written list of certificates.
func isCompletePEM(text string) bool {
	blocks := 0
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		blocks++
	}
	return blocks == strings.Count(text, "-----BEGIN ")
}
