package child

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/backup/jobs/wire"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

// These calls save and read the record of a run. Its catalog has the file trees of all shares, and so may be larger
// than a message, and than the memory of either process. Only a child with heartbeat.StreamsRuns knows them.
const (
	callStreamRun wire.Method[newRun, repository.Run] = "stream-run" // without Files.Catalog
	callReadSite  wire.Method[string, []byte]         = "read-site"

	// callReadCatalog is the child's call for up to so many further bytes of the catalog. It gets none at the end.
	callReadCatalog wire.Method[uint, none] = "read-catalog"
)

// catalogPart is how many bytes of the catalog one call returns at most.
const catalogPart = 1 << 20

// SaveRun completes a backup run, by saving the record that lists its backups. The function writeCatalog writes the
// backup of the catalog. Only one run may be saved at a time.
func (c *Child) SaveRun(r repository.Run, site []byte, writeCatalog func(io.Writer) error) (repository.Run, error) {
	about, err := c.heartbeat()
	if err != nil {
		return repository.Run{}, c.explain(err)
	}

	if !about.StreamsRuns {
		var whole bytes.Buffer
		if err := writeCatalog(&whole); err != nil {
			return repository.Run{}, err
		}

		return call(c, callSaveRun, newRun{r, repository.RunFiles{Catalog: whole.Bytes(), Site: site}})
	}

	out, in := io.Pipe()
	c.catalog.Store(out)

	var writing panicguard.Group
	defer writing.Wait()
	defer out.Close()

	writing.Go(func() {
		err := panicguard.ErrPanic
		defer func() { in.CloseWithError(err) }()

		err = writeCatalog(in)
		if err != nil { // A bare io.EOF would look like the catalog's end.
			err = fmt.Errorf("writing the catalog: %w", err)
		}
	})

	return call(c, callStreamRun, newRun{r, repository.RunFiles{Site: site}})
}

// ReadSite returns the description of the site in a run.
func (c *Child) ReadSite(run string) ([]byte, error) {
	about, err := c.heartbeat()
	if err != nil {
		return nil, c.explain(err)
	}

	if about.StreamsRuns {
		return call(c, callReadSite, run)
	}

	files, err := call(c, callReadRun, run)

	return files.Site, err
}

// readCatalog answers callReadCatalog. It reports the end only if the whole catalog was written.
func (c *Child) readCatalog(_ context.Context, most uint) (none, []byte, error) {
	from := c.catalog.Load()
	if from == nil || most == 0 {
		return none{}, nil, io.ErrClosedPipe
	}

	b := block.Get(int(min(most, catalogPart)))

	var filled int
	for filled < len(b) {
		n, err := from.Read(b[filled:])
		filled += n

		if err == io.EOF && filled > 0 {
			break
		}
		if err != nil {
			block.Put(b)
			return none{}, nil, ignoreEnd(err)
		}
	}

	return none{}, b[:filled], nil
}

func ignoreEnd(err error) error {
	if err == io.EOF {
		return nil
	}

	return err
}

func (s *server) streamRun(r openRepository, ctx context.Context, n newRun) (repository.Run, error) {
	return r.SaveRunFrom(ctx, n.Run, newRemoteCatalog(s.end), n.Files.Site)
}

// remoteCatalog reads the leader's catalog.
type remoteCatalog struct{ end *wire.Endpoint }

func newRemoteCatalog(end *wire.Endpoint) io.Reader {
	return bufio.NewReaderSize(remoteCatalog{end}, catalogPart)
}

func (r remoteCatalog) Read(b []byte) (int, error) {
	_, n, err := wire.Fetch(r.end, callReadCatalog, uint(len(b)), b)
	if err == nil && n == 0 {
		return 0, io.EOF
	}

	return n, err
}
