package program

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// BuildARM builds the program as it is shipped for armhf or arm64. On other machines an emulator has to run it. If
// there is none, the test is skipped.
func BuildARM(t testing.TB, arch string) string {
	t.Helper()
	bin := filepath.Join(t.TempDir(), "pmsapp")
	compile := exec.Command(filepath.Join(repositoryRoot(t), "packaging/compile"), arch, "cmd/pmsapp", bin)
	if out, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("the program should build for %s: %v\n%s", arch, err, out)
	}

	return runnable(t, bin, arch)
}

// runnable returns bin if this machine can run it, and otherwise a script that runs it in an emulator.
func runnable(t testing.TB, bin, arch string) string {
	t.Helper()
	if exec.Command(bin, "--version").Run() == nil {
		return bin
	}

	qemu := map[string]string{"armhf": "qemu-arm", "arm64": "qemu-aarch64"}[arch]
	for _, name := range []string{qemu, qemu + "-static"} {
		emulator, err := exec.LookPath(name)
		if err != nil {
			continue
		}
		script := Script(t, "exec "+emulator+" "+bin+` "$@"`)
		if out, err := exec.Command(script, "--version").CombinedOutput(); err != nil {
			t.Fatalf("the program for ARM does not run: %v %s", err, out)
		}
		return script
	}
	t.Skip(qemu, "is missing (Debian package qemu-user)")
	return ""
}

// Script makes an executable shell script, which is started instead of pmsapp.
func Script(t testing.TB, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pmsapp")
	if err := Write(path, []byte("#!/bin/sh\n"+text+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}
