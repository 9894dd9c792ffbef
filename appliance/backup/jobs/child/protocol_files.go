package child

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/pmsapp/pmsapp/appliance/backup/jobs/wire"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// These calls read the files of one backup. They are methods of repository.Files.
const (
	callOpenFiles wire.Method[openFilesRequest, openFilesResponse] = "open-files"
	callPeek      wire.Method[fileRequest, fileResponse]           = "peek"
	callPeekName  wire.Method[fileRequest, fileResponse]           = "peek-name"
	callReaddir   wire.Method[fileRequest, fileResponse]           = "readdir"
	callReadlink  wire.Method[fileRequest, fileResponse]           = "readlink"
	callNextData  wire.Method[fileRequest, fileResponse]           = "next-data"
	callReadFile  wire.Method[fileRequest, fileResponse]           = "read-file"
)

// File names and the targets of symbolic links are byte slices here, because JSON would change a string that is not
// UTF-8.
type (
	openFilesRequest struct {
		Backup     string `json:"Backup"`
		Incomplete bool   `json:"Incomplete"`
	}
	openFilesResponse struct {
		Root  nfs.Ref `json:"Root"`
		Bytes int64   `json:"Bytes"`
	}
	fileRequest struct {
		File nfs.Ref `json:"File"`
		Name []byte  `json:"Name,omitempty"`
		Off  uint64  `json:"Off,omitempty"` // or the cookie
		N    int     `json:"N,omitempty"`   // how many bytes or entries
	}
	fileResponse struct {
		Status  nfs3.Status `json:"Status,omitempty"` // such as nfs3.ErrNoEnt; other errors are those of the call
		File    nfs.File    `json:"File,omitzero"`
		Entries []fileEntry `json:"Entries,omitempty"`
		Text    []byte      `json:"Text,omitempty"`
		Off     uint64      `json:"Off,omitempty"`
		N       int         `json:"N,omitempty"`
		Lost    int64       `json:"Lost,omitempty"` // of this read
		EOF     bool        `json:"EOF,omitempty"`
	}
	fileEntry struct {
		Name   []byte   `json:"Name"`
		Cookie uint64   `json:"Cookie"`
		File   nfs.File `json:"File"`
	}
)

// maxEntries is how many entries of a directory a response has at most.
const maxEntries = 1024

// handleFiles adds the child's side of the calls for files.
func (s *server) handleFiles(h wire.Handlers) {
	var open atomic.Pointer[repository.Files]
	wire.Handle(h, callOpenFiles, repositoryHandler(s, func(r openRepository, ctx context.Context,
		q openFilesRequest) (openFilesResponse, error) {
		f, err := r.NewReader(ctx).Files(ctx, q.Backup) // the reader ends with the connection
		if err != nil {
			return openFilesResponse{}, err
		}
		f.Incomplete = q.Incomplete
		open.Store(f)
		return openFilesResponse{f.Root(), f.Bytes()}, nil
	}))
	for m, fn := range map[wire.Method[fileRequest, fileResponse]]fileHandler{callPeek: peek, callPeekName: peekName,
		callReaddir: readdir, callReadlink: readlink, callNextData: nextData, callReadFile: readFile} {
		wire.HandleFetch(h, m, func(ctx context.Context, q fileRequest) (a fileResponse, bulk []byte, err error) {
			f := open.Load()
			if f == nil {
				return a, nil, errNotOpen
			}
			if bulk, err = fn(ctx, f, q, &a); !errors.Is(err, repository.ErrDamaged) && errors.As(err, &a.Status) {
				err = nil
			}
			return a, bulk, err
		})
	}
}

// fileHandler handles a request about a file. It returns the bytes that follow the response.
type fileHandler func(context.Context, *repository.Files, fileRequest, *fileResponse) ([]byte, error)

func peek(_ context.Context, f *repository.Files, q fileRequest, a *fileResponse) (_ []byte, err error) {
	a.File, err = f.Peek(q.File)
	return nil, err
}

func peekName(_ context.Context, f *repository.Files, q fileRequest, a *fileResponse) (_ []byte, err error) {
	a.File, err = f.PeekName(q.File, string(q.Name))
	return nil, err
}

func readdir(ctx context.Context, f *repository.Files, q fileRequest, a *fileResponse) ([]byte, error) {
	page, err := f.Readdir(ctx, q.File, q.Off, nfs3.Verifier{}, min(q.N, maxEntries))
	for _, e := range page.Entries {
		a.Entries = append(a.Entries, fileEntry{[]byte(e.Name), e.Cookie, e.Node})
	}
	a.EOF = page.EOF
	return nil, err
}

func readlink(ctx context.Context, f *repository.Files, q fileRequest, a *fileResponse) ([]byte, error) {
	text, _, err := f.Readlink(ctx, q.File)
	a.Text = []byte(text)
	return nil, err
}

func nextData(ctx context.Context, f *repository.Files, q fileRequest, a *fileResponse) (_ []byte, err error) {
	a.Off, a.N, err = f.NextData(ctx, q.File, q.Off)
	return nil, err
}

func readFile(ctx context.Context, f *repository.Files, q fileRequest, a *fileResponse) ([]byte, error) {
	if q.N <= 0 || q.N > nfs3.MaxIO {
		return nil, nfs3.ErrInval
	}
	b := block.Get(q.N)
	got, lost, err := f.ReadOrZeros(ctx, q.File, q.Off, b)
	if a.EOF, a.Lost = got.EOF, lost; got.N == 0 {
		block.Put(b)
		return nil, err
	}
	return b[:got.N], err
}

// Files reads the files of a backup through the child, which forwards each call to a repository.Files. It implements
// restore.Source.
type Files struct {
	c    *Child
	open openFilesResponse
	lost atomic.Int64
}

// OpenFiles opens the files of a backup. They can be read until the child ends, or until the next OpenFiles. If the
// parameter incomplete is set, damaged ranges read as zeros.
func (c *Child) OpenFiles(backup string, incomplete bool) (*Files, error) {
	open, err := call(c, callOpenFiles, openFilesRequest{backup, incomplete})
	if err != nil {
		return nil, err
	}
	return &Files{c: c, open: open}, nil
}

// call sends a request about a file to the child. b gets the bytes that follow the response.
func (f *Files) call(m wire.Method[fileRequest, fileResponse], q fileRequest, b []byte) (a fileResponse, n int,
	err error) {
	defer f.c.beginCall()(&err)
	switch a, n, err = wire.Fetch(f.c.end, m, q, b); {
	case errors.Is(err, repository.ErrDamaged):
		err = fmt.Errorf("%w (%w)", err, nfs3.ErrIO)
	case err == nil && a.Status != 0:
		err = a.Status
	}
	return a, n, err
}

// Bytes returns about how much data the files have.
func (f *Files) Bytes() int64 { return f.open.Bytes }

// Lost returns how many bytes were read as zeros because they are damaged.
func (f *Files) Lost() int64 { return f.lost.Load() }

// Root returns the Ref of the backup's top directory.
func (f *Files) Root() nfs.Ref { return f.open.Root }

// Confirm implements restore.Source. A backup never changes, so Confirm fails only if ctx has ended.
func (f *Files) Confirm(ctx context.Context) error { return ctx.Err() }

// Peek asks the child for the file with a Ref, and its attributes.
func (f *Files) Peek(ref nfs.Ref) (nfs.File, error) {
	a, _, err := f.call(callPeek, fileRequest{File: ref}, nil)
	return a.File, err
}

// PeekName asks the child to look up a name in a directory.
func (f *Files) PeekName(dir nfs.Ref, name string) (nfs.File, error) {
	a, _, err := f.call(callPeekName, fileRequest{File: dir, Name: []byte(name)}, nil)
	return a.File, err
}

// Readdir asks the child for a page of a directory's entries.
func (f *Files) Readdir(_ context.Context, dir nfs.Ref, cookie uint64, _ nfs3.Verifier, most int) (nfs.ReaddirResult,
	error) {
	a, _, err := f.call(callReaddir, fileRequest{File: dir, Off: cookie, N: most}, nil)
	out := nfs.ReaddirResult{EOF: a.EOF}
	for _, e := range a.Entries {
		out.Entries = append(out.Entries, nfs.Entry{Name: string(e.Name), Cookie: e.Cookie, Node: e.File})
	}
	return out, err
}

// Readlink asks the child for the target of a symbolic link.
func (f *Files) Readlink(_ context.Context, ref nfs.Ref) (string, *nfs3.Attr, error) {
	a, _, err := f.call(callReadlink, fileRequest{File: ref}, nil)
	return string(a.Text), nil, err
}

// NextData asks the child for the next range of a file, from off on, that may contain data.
func (f *Files) NextData(_ context.Context, ref nfs.Ref, off uint64) (uint64, int, error) {
	a, _, err := f.call(callNextData, fileRequest{File: ref, Off: off}, nil)
	return a.Off, a.N, err
}

// Read asks the child for the bytes of a file at off, and puts them into p.
func (f *Files) Read(_ context.Context, ref nfs.Ref, off uint64, p []byte) (nfs.ReadResult, error) {
	a, n, err := f.call(callReadFile, fileRequest{File: ref, Off: off, N: len(p)}, p)
	f.lost.Add(a.Lost)
	return nfs.ReadResult{N: n, EOF: a.EOF}, err
}
