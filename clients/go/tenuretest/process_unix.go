//go:build unix

package tenuretest

import (
	"os"
	"os/exec"
	"syscall"
)

// isolate gives the server its own process group. If the test crashes while the server is stopped,
// the kernel resumes that orphaned group and sends it SIGHUP.
func isolate(process *exec.Cmd) { process.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

// freeze returns when all threads of the process have stopped.
func freeze(process *os.Process) error {
	if err := process.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	for {
		if _, err := syscall.Wait4(process.Pid, nil, syscall.WUNTRACED, nil); err != syscall.EINTR {
			return err
		}
	}
}

func thaw(process *os.Process) error { return process.Signal(syscall.SIGCONT) }
