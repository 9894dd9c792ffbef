package uml

import (
	"context"
	_ "embed"
	"os"
	"path/filepath"
)

// xstateSource is a library for LD_PRELOAD, without which a guest's kernel panics on a processor with AMX.
//
//go:embed preload/xstate.c
var xstateSource string

// xstateLibrary is the name of the compiled library, which lies beside the kernel.
const xstateLibrary = "xstate.so"

// compileXstate writes the library into the directory out.
func compileXstate(ctx context.Context, work, out string) error {
	source := filepath.Join(work, "xstate.c")
	if err := os.WriteFile(source, []byte(xstateSource), 0o644); err != nil {
		return err
	}

	// Lazy binding would save all registers on the small stack of the guest's kernel.
	return command(ctx, "gcc", "-O2", "-Wall", "-Werror", "-shared", "-fPIC", "-Wl,-z,now",
		"-o", filepath.Join(out, xstateLibrary), source, "-ldl")
}
