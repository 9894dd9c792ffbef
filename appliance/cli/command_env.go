package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/access/admintoken"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/ownaddress"
)

// Streams are where a command reads and writes.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
	CSI      CSI // runs the driver for Kubernetes
}

// env is what every command works with: the flags that all commands have, input and output, and a context that is
// cancelled when the command is interrupted.
type env struct {
	*globals
	Streams
	ctx context.Context

	hasConfirmed  bool   // a person has answered the question of confirm with yes
	acceptedHarms string // what a person has last agreed to in confirmHarms

	tasks     []string // the ids of the tasks that the calls of the command have begun
	hasWaited bool     // the command has awaited its work
}

// makeNode is the advice for a machine that is not a node yet.
const makeNode = "pmsapp setup makes it one, in the web interface; pmsapp init begins a cluster by command, " +
	"and pmsapp join TOKEN makes it a node of one; to ask another machine, give --api and --token-file"

// client makes an API client. It takes the addresses and the token from the flags. Whatever the flags do not set comes
// from the configuration file of this machine's node.
func (e *env) client() (*api.Client, error) {
	addrs, tokenFile, read := e.API, e.TokenFile, api.ReadToken
	if len(addrs) == 0 || tokenFile == "" {
		c, err := config.Load(e.Config)
		if errors.Is(err, os.ErrNotExist) {
			return nil, fmt.Errorf("this machine is no node yet, or --config has to name its configuration (there is "+
				"no %s): %s", e.Config, makeNode)
		}
		if err != nil {
			return nil, fmt.Errorf("%w; if this machine is no node, give --api and --token-file", err)
		}
		if len(addrs) == 0 {
			if err := errLocked(c.State); err != nil {
				return nil, err
			}
			if r, removed := removalOf(c.State); removed {
				todo := r.todo(c, e.Config)
				return nil, fmt.Errorf("%s. %s", r.text(), strings.ToUpper(todo[:1])+todo[1:])
			}
			addrs = []string{dialAddress(ownaddress.ListeningAPI(e.ctx, c))}
		}
		if tokenFile == "" {
			tokenFile, read = filepath.Join(c.State, admintoken.FileName), admintoken.Read
			if own := filepath.Join(c.State, admintoken.NodeFileName); len(e.API) == 0 && exists(own) {
				tokenFile = own // the node's own token works even if the cluster's admin token is lost
			}
			if len(e.API) == 0 && absent(tokenFile) && absent(filepath.Join(c.State, "identity")) {
				return nil, fmt.Errorf("this machine is no node yet (nothing in %s): %s", c.State, makeNode)
			}
			// A node that has joined has no admin token file, and creates its own token only at its first start. So if
			// both files are missing, the node has never run.
			if len(e.API) == 0 && absent(tokenFile) && absent(filepath.Join(c.State, admintoken.NodeFileName)) {
				return nil, fmt.Errorf("this machine has joined a cluster, but its node has not been started yet: %s",
					startCommand(e.Config))
			}
		}
	}
	token, err := read(tokenFile)
	if err != nil {
		return nil, err
	}
	c, err := api.NewClient(addrs, token)
	if err != nil {
		return nil, err
	}
	if e.TokenFile == "" { // reread a refused token: the local node makes a new one shortly after each start
		c.RenewBy(e.client)
	}
	if !e.JSON {
		c.Readable(escapeControls)
	}
	c.Accept, c.Confirm = e.Accept, e.confirmHarms
	if e.Yes {
		c.Accept = append(api.HarmKinds(), e.Accept...)
	}
	// A node needs a second or two after its start until it listens. This retry lets `systemctl start pmsapp &&
	// pmsapp node token` work.
	c.Retry, c.Refused = 10*time.Second, 3*time.Second
	return c, nil
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

// absent reports whether a file certainly does not exist. It returns false if the user lacks the permission to check.
func absent(file string) bool {
	_, err := os.Stat(file)
	return errors.Is(err, os.ErrNotExist)
}

// dialAddress turns a listening address into an address to connect to. It replaces a wildcard IP with loopback.
func dialAddress(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	switch host {
	case "0.0.0.0", "":
		host = "127.0.0.1"
	case "::":
		host = "::1"
	}
	return net.JoinHostPort(host, port)
}

// call runs f with a client. Afterwards it prints the configuration warnings that the changes of f have caused.
func (e *env) call(f func(c *api.Client) error) error {
	c, err := e.client()
	if err != nil {
		return err
	}
	defer c.Close()
	var warnings []api.ConfigWarning
	c.OnDoubt(func(d api.ConfigWarning) { warnings = append(warnings, d) })
	c.OnTask(func(id string) {
		if !slices.Contains(e.tasks, id) {
			e.tasks = append(e.tasks, id)
		}
	})
	err = f(c)
	for _, d := range warnings {
		fmt.Fprintf(e.Err, "Warning: %s\n", escapeControls(d.Text))
	}
	return err
}

// show prints the result of a command. With --json it prints v as JSON. Otherwise it calls the callback people, which
// writes the human-readable form.
func (e *env) show(v any, people func(w io.Writer)) error {
	if e.JSON {
		return writeJSON(e.Out, api.WithTasks(v, e.tasks))
	}
	var text strings.Builder
	people(&text)
	if len(e.tasks) == 1 && !e.hasWaited {
		fmt.Fprintln(&text, "To wait for the end: pmsapp task wait", e.tasks[0])
	}
	return layOut(e.Out, text.String(), widthOf(e.Out))
}

// row prints one row of a table. An empty cell is printed as a dash.
func row(w io.Writer, cells ...string) {
	for i, c := range cells {
		if c == "" {
			cells[i] = "-"
		}
	}
	fmt.Fprintln(w, strings.Join(cells, "\t"))
}

// doneAnswer is what the method env.done prints with --json.
type doneAnswer struct {
	Done bool `json:"done"`
}

// done reports the success of a command that has no other result.
func (e *env) done(format string, a ...any) error {
	return e.show(doneAnswer{true}, func(w io.Writer) { fmt.Fprintf(w, format+"\n", a...) })
}

// printChangedVolume prints the replicas of a volume, after a CLI command has changed their placement. If err is not
// nil, it prints nothing and returns err.
func (e *env) printChangedVolume(v api.Volume, err error) error {
	if err != nil {
		return err
	}
	return e.show(v, func(w io.Writer) {
		fmt.Fprintf(w, "%s: %s. pmsapp volume show %s shows how far it is.\n", v.Name, describeReplicas(v), v.Name)
	})
}

// lastKnownStatus returns the cluster's status, for commands that list a part of it. Without a leader the status may be
// stale, or even empty although nothing is lost. lastKnownStatus then prints a warning, so that nobody mistakes the
// status for the current state. If such a status lists no volume at all, it returns an error instead.
func (e *env) lastKnownStatus(c *api.Client) (api.Status, error) {
	s, err := c.Status(e.ctx, false)
	switch {
	case err != nil || s.Leader != "":
		return s, err
	case len(s.Volumes) == 0:
		return api.Status{}, api.Errorf(api.ErrNoLeader, "pmsapp status shows which nodes are missing",
			"no quorum: %s does not know what there is", s.Answered)
	}
	fmt.Fprintf(e.Err, "Warning: no quorum: this is what %s knew last\n", escapeControls(s.Answered))
	return s, nil
}

// fieldPrinter returns a function that prints a line of a command such as `volume show`: a name, and its value.
func fieldPrinter(w io.Writer) func(name, format string, a ...any) {
	return func(name, format string, a ...any) { fmt.Fprintf(w, "%s\t%s\n", name, fmt.Sprintf(format, a...)) }
}
