package cli

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type supportCmd struct {
	File string `arg:"" optional:"" help:"Where to write it; by default pmsapp-support-TIME.zip here." type:"path"`
}

func (cmd supportCmd) Run(e *env) error {
	if cmd.File == "" {
		cmd.File = "pmsapp-support-" + time.Now().Format("20060102-150405") + ".zip"
	}
	f, err := os.OpenFile(cmd.File, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	err = e.call(func(c *api.Client) error {
		b, err := c.Support(e.ctx)
		if err != nil {
			return err
		}
		_, err = f.Write(b)
		return err
	})
	if e := f.Close(); err == nil {
		err = e
	}
	if err != nil {
		os.Remove(cmd.File)
		return err
	}
	return e.show(map[string]string{"file": cmd.File}, func(w io.Writer) {
		fmt.Fprintf(w, "%s is the support bundle, with the recent logs, states and goroutines of all nodes that "+
			"answered. Secrets are not in it; names "+
			"and addresses are.\n", cmd.File)
	})
}
