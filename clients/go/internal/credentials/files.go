// Package credentials loads bearer tokens and certificates. No error quotes a secret.
package credentials

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"unicode/utf16"
)

var (
	pemBlock   = regexp.MustCompile(`(?s)-----BEGIN ([^-\r\n]+)-----(.*?)-----END [^-\r\n]+-----`)
	lineBreaks = regexp.MustCompile(`\s|\\r|\\n`)
)

// readText reads a file in UTF-8 or, with a byte-order mark, UTF-16.
func readText(path string) (string, error) {
	data, err := os.ReadFile(path)
	if err != nil && mayBeContent(path) {
		return "", errors.New("expected a path, but got a file's content: write it to a file with mode 0600")
	}
	if err != nil {
		return "", err
	}
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		if len(data) >= 2 && order.Uint16(data) == 0xfeff {
			units := make([]uint16, len(data)/2-1)
			err := binary.Read(bytes.NewReader(data[2:]), order, units)
			return string(utf16.Decode(units)), err
		}
	}
	return strings.TrimPrefix(string(data), "\ufeff"), nil
}

// reported has the paths that a warning has named.
var reported sync.Map

// readSecret is readText for a file that other users must not be able to change. If they can read
// it, it warns once: Kubernetes and Docker mount secrets with mode 0644 or 0444.
func readSecret(path string, log *slog.Logger) (string, error) {
	info, err := os.Stat(path)
	if err == nil && info.Mode().IsRegular() && info.Mode()&0o037 != 0 && runtime.GOOS != "windows" {
		mode := fmt.Sprintf("%04o", info.Mode().Perm())
		if info.Mode()&0o022 != 0 {
			return "", fmt.Errorf("other users can change %s (mode %s): use chmod 600", path, mode)
		}
		if _, isKnown := reported.LoadOrStore(path, true); !isKnown {
			log.Warn("tenure: other users can read a secret file; use chmod 600", "file", path, "mode", mode)
		}
	}
	return readText(path)
}

// readPEM reads a PEM file, and restores the line breaks that secret stores drop or escape.
func readPEM(path string, read func(string) (string, error)) ([]byte, error) {
	text, err := read(path)
	if err != nil {
		return nil, err
	}
	blocks := pemBlock.FindAllStringSubmatch(text, -1)
	if len(blocks) == 0 || len(blocks) != strings.Count(text, "-----BEGIN ") {
		return nil, fmt.Errorf("%s is not a complete PEM file: a BEGIN or END line is missing", path)
	}
	var repaired []byte
	for _, block := range blocks {
		if strings.Contains(block[0], "ENCRYPTED") {
			return nil, fmt.Errorf("%s is encrypted: store the key without a password, with mode 0600", path)
		}
		der, err := base64.StdEncoding.DecodeString(lineBreaks.ReplaceAllString(block[2], ""))
		if err != nil {
			return nil, fmt.Errorf("%s is damaged: a PEM block is not base64", path)
		}
		repaired = append(repaired, pem.EncodeToMemory(&pem.Block{Type: block[1], Bytes: der})...)
	}
	return repaired, nil
}
