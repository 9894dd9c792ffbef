// Command serve serves a disk of package powerdisk. It must be a process of its own: a process that waits for the disk
// in the kernel could not answer the kernel's request.
package main

import (
	"flag"
	"fmt"
	"os"

	"github.com/pmsapp/pmsapp/systemtest/rig/powerdisk"
)

func main() {
	var c powerdisk.ServeConfig
	flag.StringVar(&c.Dir, "dir", "", "for the image and the mount")
	flag.StringVar(&c.Mount, "mount", "", "where a file system may be mounted")
	flag.Int64Var(&c.Size, "size", 0, "in bytes")
	flag.Uint64Var(&c.Seed, "seed", 0, "of what is lost")
	flag.Parse()
	if err := powerdisk.Serve(c, os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
