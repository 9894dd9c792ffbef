package child

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/backup/jobs/wire"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
)

// attachStreaming returns a child that copies the catalog of a run to a writer.
func attachStreaming(t *testing.T, to io.Writer) *Child {
	var end *wire.Endpoint

	started := make(chan struct{})
	defer close(started)

	h := wire.Handlers{}
	wire.Handle(h, callHeartbeat, func(context.Context, none) (heartbeat, error) {
		return heartbeat{StreamsRuns: true}, nil
	})
	wire.Handle(h, callStreamRun, func(_ context.Context, n newRun) (repository.Run, error) {
		<-started
		_, err := io.Copy(to, newRemoteCatalog(end))

		return n.Run, err
	})

	c, end := attach(t, h, Hooks{})

	return c
}

// byteCounter counts what is written to it.
type byteCounter int

func (c *byteCounter) Write(b []byte) (int, error) {
	*c += byteCounter(len(b))
	return len(b), nil
}

func TestRunTakesCatalogThatIsLargerThanAMessage(t *testing.T) {
	const parts = 448

	var got byteCounter

	part := make([]byte, 1<<20+1)
	_, err := attachStreaming(t, &got).SaveRun(repository.Run{}, nil, func(w io.Writer) (err error) {
		for i := 0; i < parts && err == nil; i++ {
			_, err = w.Write(part)
		}

		return err
	})

	if want := parts * len(part); err != nil || int(got) != want {
		t.Errorf("expected the child to get %d bytes, got %d and the error %v", want, got, err)
	}
}

func TestRunFailsIfItsCatalogIsNotWrittenCompletely(t *testing.T) {
	for _, failure := range []error{errors.New("a disk has failed"), io.EOF} {
		_, err := attachStreaming(t, io.Discard).SaveRun(repository.Run{}, nil, func(w io.Writer) error {
			_, err := w.Write([]byte("the beginning"))
			return cmp.Or(err, failure)
		})

		if err == nil {
			t.Errorf("expected the run to fail with %q, but it was saved", failure)
		}
	}
}

func TestChildOfOlderReleaseGetsRunInOneMessage(t *testing.T) {
	var saved repository.RunFiles

	h := wire.Handlers{}
	wire.Handle(h, callHeartbeat, func(context.Context, none) (heartbeat, error) { return heartbeat{}, nil })
	wire.Handle(h, callReadRun, func(context.Context, string) (repository.RunFiles, error) { return saved, nil })
	wire.Handle(h, callSaveRun, func(_ context.Context, n newRun) (repository.Run, error) {
		saved = n.Files
		return n.Run, nil
	})

	c, _ := attach(t, h, Hooks{})

	_, err := c.SaveRun(repository.Run{}, []byte("site"), func(w io.Writer) error {
		_, err := w.Write([]byte("catalog"))
		return err
	})
	if err != nil || !bytes.Equal(saved.Catalog, []byte("catalog")) {
		t.Errorf("expected the child to get the catalog, got %q and the error %v", saved.Catalog, err)
	}

	site, err := c.ReadSite("run")
	if err != nil || string(site) != "site" {
		t.Errorf("expected to read the site back, got %q and the error %v", site, err)
	}
}
