// Package credentials loads bearer tokens and certificates. A message names the setting, and quotes
// neither the content nor the path, because the path may be a pasted secret.
package credentials

import (
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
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

// readSecret is read for a file to which other users must have no access.
func (f File) readSecret() (string, error) {
	info, err := os.Stat(f.Path)
	if err == nil && info.Mode().IsRegular() && runtime.GOOS != "windows" {
		mode := info.Mode().Perm()
		if mode&0o022 != 0 {
			return "", fmt.Errorf("other users can change %s (mode %04o): use chmod 600", f, mode)
		}
		if mode&0o004 != 0 && isReachable(f.Path) {
			return "", fmt.Errorf("every user can read %s (mode %04o): use chmod 600, or 640 with a group", f, mode)
		}
	}
	return f.read()
}

// isReachable reports whether every user can enter the file's folders. A container has no other
// users, and its secrets are mounted read-only. So is a sandbox of systemd, which has INVOCATION_ID.
func isReachable(path string) bool {
	path, _ = filepath.Abs(path)
	path, err := filepath.EvalSymlinks(path)
	if err != nil || (isReadOnly(path) && os.Getenv("INVOCATION_ID") == "") {
		return false
	}
	for path != "/" {
		path = filepath.Dir(path)
		if info, err := os.Stat(path); err != nil || info.Mode()&0o001 == 0 {
			return false
		}
	}
	return true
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
