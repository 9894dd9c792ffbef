package diskimage

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"unicode"
)

// ErrNoQEMU is returned when a format needs QEMU's tools, and this machine lacks them.
var ErrNoQEMU = errors.New("formats other than raw need qemu-img and qemu-nbd, which are not installed here: " +
	"apt install qemu-utils")

// qemu is a run of one of QEMU's tools.
type qemu struct {
	*exec.Cmd
	complaints limitedBuffer
}

// newQEMU prepares a run. The tool gets a process group of its own, so that Ctrl-C reaches only this program, which
// would otherwise take the tool's end for a fault of the image.
func newQEMU(ctx context.Context, tool string, args ...string) (*qemu, error) {
	path, err := exec.LookPath(tool)
	if err != nil {
		return nil, ErrNoQEMU
	}

	q := &qemu{Cmd: exec.CommandContext(ctx, path, args...)}
	q.Stderr = &q.complaints
	q.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}

	return q, nil
}

// imageSpec matches the description of an image in a message of QEMU.
var imageSpec = regexp.MustCompile(`'?json:\{.*\}'?`)

// failure returns what a tool that has ended with the error err has printed, in one line.
func (q *qemu) failure(err error) string {
	message := imageSpec.ReplaceAllString(q.complaints.String(), "it")
	message = strings.Join(strings.FieldsFunc(message, isBlank), " ")

	return cmp.Or(strings.ToValidUTF8(message, "?"), fmt.Sprint(err))
}

// isBlank is also true of control characters, which QEMU repeats from an image, and a terminal would obey.
func isBlank(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }

// limitedBuffer keeps the beginning of what is written to it. A damaged image can make QEMU write without end.
type limitedBuffer struct{ kept bytes.Buffer }

func (b *limitedBuffer) Write(p []byte) (int, error) {
	const limit = 4096

	b.kept.Write(p[:min(len(p), limit-b.kept.Len())])

	return len(p), nil
}

func (b *limitedBuffer) String() string { return b.kept.String() }

// These exit codes of `qemu-img check` mean that the data is intact, or that the format has no check.
const (
	checkFoundLeaks  = 3
	checkUnsupported = 63
)

// checkLayer has QEMU open the layer with the index i, and check its metadata.
func (c *chain) checkLayer(ctx context.Context, i int) error {
	q, err := newQEMU(ctx, "qemu-img", "check", "-q", c.spec(i))
	if err != nil {
		return err
	}

	err = q.Run()
	if code := q.ProcessState.ExitCode(); err == nil || code == checkFoundLeaks || code == checkUnsupported {
		return nil
	}

	const advice = "if it is cut off, copy it again; qemu-img check -r all may repair a copy of it"

	return cmp.Or(ctx.Err(), badImage("%s is damaged, cut off or not supported (%.400s): %s", c.layers[i].file,
		q.failure(err), advice))
}

// mapping is an entry of the output of `qemu-img map`.
type mapping struct {
	Start  int64  `json:"start"`
	Length int64  `json:"length"`
	Depth  int    `json:"depth"` // the index of the layer
	Zero   bool   `json:"zero"`
	Data   bool   `json:"data"`
	Offset *int64 `json:"offset"` // in the layer's file; nil if the data is compressed
}

// eachMapping calls fn for all ranges of the image from the offset `from` on, in ascending order.
func (c *chain) eachMapping(ctx context.Context, from int64, fn func(mapping) error) error {
	running, stop := context.WithCancel(ctx)
	defer stop()

	q, err := newQEMU(running, "qemu-img", "map", "--output=json", "--start-offset="+strconv.FormatInt(from, 10),
		c.spec(0))
	if err != nil {
		return err
	}

	out, err := q.StdoutPipe()
	if err != nil {
		return err
	}

	if err := q.Start(); err != nil {
		return err
	}

	entries := json.NewDecoder(bufio.NewReader(out))
	_, err = entries.Token() // the opening bracket

	for err == nil && entries.More() {
		var m mapping
		if err = entries.Decode(&m); err != nil {
			break
		}

		if err := fn(m); err != nil {
			stop()
			_ = q.Wait() // It was killed.

			return err
		}
	}

	out.Close()
	if err = cmp.Or(q.Wait(), err); err != nil {
		return cmp.Or(ctx.Err(), badImage("%s is damaged or cut off (%.400s)", c.layers[0].file, q.failure(err)))
	}

	return nil
}
