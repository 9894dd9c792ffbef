package main

import (
	"flag"
	"os"
	"time"
)

// pace slows the workers of a load down, which would otherwise take all of the processor.
type pace struct {
	pause time.Duration
	rush  string // the path of a file
}

// paceFlags returns the pace that the flags set when they are parsed.
func paceFlags(fs *flag.FlagSet) *pace {
	p := &pace{}
	fs.DurationVar(&p.pause, "pause", 0, "after each operation of a worker")
	fs.StringVar(&p.rush, "rush", "", "there are no pauses while this file exists")
	return p
}

// rest makes the pause after an operation.
func (p pace) rest() {
	if p.pause == 0 {
		return
	}
	if _, err := os.Stat(p.rush); err != nil {
		time.Sleep(p.pause)
	}
}
