//go:build !unix

package tenuretest

import (
	"errors"
	"os"
	"os/exec"
)

func isolate(*exec.Cmd) {}

func freeze(*os.Process) error { return errors.ErrUnsupported }

func thaw(*os.Process) error { return errors.ErrUnsupported }
