package joined

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// socket is that of pmsapp-lvm.socket, which starts a job as root for each connection.
const socket = "/run/pmsapp-lvm.socket"

// maxRequest bounds a request, in bytes.
const maxRequest = 1 << 20

type reply struct {
	Path  string `json:"path"`
	Error string `json:"error"`

	Findings []api.PoolFinding `json:"findings,omitempty"`
}

// Do is like Machine.Do for this machine. A process that does not run as root asks the service pmsapp-lvm.
func Do(ctx context.Context, r Request) (path string, err error) {
	if os.Geteuid() == 0 {
		return ThisMachine().Do(ctx, r)
	}

	answer, err := askService(ctx, r)

	return answer.Path, err
}

func askService(ctx context.Context, r Request) (reply, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if errors.Is(err, os.ErrPermission) {
		return reply{}, errors.New("the node may not use disks: run adduser pmsapp disk on that machine, " +
			"and restart pmsapp")
	}
	if err != nil {
		return reply{}, fmt.Errorf("%w: run systemctl start pmsapp-lvm.socket on that machine", err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	var answer reply
	err = json.NewEncoder(conn).Encode(r)
	if err == nil {
		err = json.NewDecoder(conn).Decode(&answer)
	}

	switch {
	case err != nil:
		return reply{}, fmt.Errorf("the service pmsapp-lvm has not answered: %w", cmp.Or(ctx.Err(), err))
	case answer.Error != "":
		return reply{}, errors.New(answer.Error)
	}

	return answer, nil
}

// Answer reads one request of the function Do, carries it out, and writes the reply.
func (m Machine) Answer(ctx context.Context, in io.Reader, out io.Writer) error {
	decoder := json.NewDecoder(io.LimitReader(in, maxRequest))
	decoder.DisallowUnknownFields()

	var r Request
	var answer reply
	err := decoder.Decode(&r)
	switch {
	case err != nil:
	case r.Activation != nil:
		answer.Findings = m.activation().Answer(ctx, *r.Activation)
	default:
		answer.Path, err = m.Do(ctx, r)
	}
	if err != nil {
		answer.Error = err.Error()
	}

	return json.NewEncoder(out).Encode(answer)
}
