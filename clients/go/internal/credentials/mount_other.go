//go:build !linux

package credentials

// Only Linux has containers whose secrets are read-only mounts.
func isReadOnly(string) bool { return false }
