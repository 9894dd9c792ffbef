package child

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/jobs/process"
	"github.com/pmsapp/pmsapp/appliance/backup/jobs/wire"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/appliance/backup/repository/address"
	"github.com/pmsapp/pmsapp/internal/realpath"
)

// Command is the hidden command that runs Main.
const Command = process.Command

// Main is the life of a child. args are the arguments after Command. It returns the exit status, as soon as the
// connection has ended or the leader is silent. The process must end then, whatever its goroutines wait for.
func Main(args []string, stderr io.Writer) int {
	conn, cache, err := process.Enter(args)
	if err != nil {
		fmt.Fprintln(stderr, "pmsapp:", err)
		return 2
	}
	Serve(conn, cache)
	return 0
}

// server is the child's side.
type server struct {
	cache   string
	end     *wire.End
	started chan struct{} // closed when end is set
	pulsed  chan struct{} // says that the leader is there; has room for one
	images  offers
	signs   atomic.Uint64 // counts the calls of repository.Hooks.Alive
	open    atomic.Pointer[repository.Repository]

	mu       sync.Mutex // guards what follows
	progress repository.Progress
	traffic  repository.Traffic // since the last pulse
}

// Serve answers the leader until the connection ends, or the leader has been silent for too long.
func Serve(conn io.ReadWriteCloser, cache string) {
	s := &server{cache: cache, started: make(chan struct{}), pulsed: make(chan struct{}, 1)}
	s.end = wire.Open(conn, s.handlers())
	defer s.end.Close()
	close(s.started)
	for {
		select {
		case <-s.pulsed:
		case <-s.end.Done():
			return
		case <-time.After(silence):
			return
		}
	}
}

// opened is the repository of a child.
type opened = *repository.Repository

func (s *server) handlers() wire.Handlers {
	h := wire.Handlers{}
	s.images.handle(h)
	s.handleFiles(h)
	callWriteShare.Handle(h, with(s, s.writeShare))
	callCompareShare.Handle(h, with(s, s.compareShare))
	callPulse.Handle(h, s.pulse)
	callGiveWay.Handle(h, func(context.Context, none) (none, error) { process.GiveWay(); return none{}, nil })
	callHostKey.Handle(h, repository.HostKey)
	callCreate.Handle(h, s.opener(repository.Create))
	callOpen.Handle(h, s.opener(repository.Open))
	callRefresh.Handle(h, do(s, func(r opened, ctx context.Context, _ none) error { return r.Refresh(ctx) }))
	callList.Handle(h, get(s, opened.List))
	callLacks.Handle(h, get(s, func(r opened, _ context.Context) (bool, error) { return r.Lacks(), nil }))
	callMountOf.Handle(h, func(_ context.Context, dir string) (address.Mount, error) {
		return address.MountOf(cmp.Or(dir, s.cache)), nil
	})
	callLocate.Handle(h, func(_ context.Context, dir string) (realpath.Location, error) {
		return realpath.Of(cmp.Or(dir, filepath.Dir(s.cache))), nil
	})
	callHasLocks.Handle(h, get(s, opened.HasLocks))
	callVersions.Handle(h, get(s, func(r opened, _ context.Context) (bool, error) { return r.KeepsVersions(), nil }))
	callCheckpoints.Handle(h, get(s, opened.Checkpoints))
	callDelete.Handle(h, do(s, func(r opened, ctx context.Context, ids []string) error {
		return r.Delete(ctx, ids...)
	}))
	callWriteImage.Handle(h, with(s, s.writeImage))
	callUnchanged.Handle(h, with(s, opened.SaveUnchanged))
	callWriteSmall.Handle(h, with(s, s.writeSmall))
	callCompare.Handle(h, with(s, s.compare))
	callOpenImage.Handle(h, with(s, s.openImage))
	callSaveRun.Handle(h, with(s, func(r opened, ctx context.Context, n newRun) (repository.Run, error) {
		return r.SaveRun(ctx, n.Run, n.Files)
	}))
	callRuns.Handle(h, get(s, opened.Runs))
	callReadRun.Handle(h, with(s, opened.ReadRun))
	callTokens.Handle(h, get(s, opened.Tokens))
	callSaveToken.Handle(h, do(s, opened.SaveToken))
	callCheck.Handle(h, with(s, s.check))
	callMend.Handle(h, do(s, opened.Mend))
	callClean.Handle(h, do(s, opened.Clean))
	callUnexpired.Handle(h, get(s, opened.Unexpired))
	callExtendLocks.Handle(h, get(s, opened.ExtendLocks))
	return h
}

var errNotOpen = errors.New("the backup process has not opened a repository")

// with makes a handler of a method of the repository. do and get are the same for a method without a result, and for
// one without an argument.
func with[In, Out any](s *server, fn func(opened, context.Context, In) (Out, error)) func(context.Context, In) (Out,
	error) {
	return func(ctx context.Context, in In) (out Out, err error) {
		r := s.open.Load()
		if r == nil {
			return out, errNotOpen
		}
		return fn(r, ctx, in)
	}
}

func do[In any](s *server, fn func(opened, context.Context, In) error) func(context.Context, In) (none, error) {
	return with(s, func(r opened, ctx context.Context, in In) (none, error) { return none{}, fn(r, ctx, in) })
}

func get[Out any](s *server, fn func(opened, context.Context) (Out, error)) func(context.Context, none) (Out, error) {
	return with(s, func(r opened, ctx context.Context, _ none) (Out, error) { return fn(r, ctx) })
}

// opener makes a handler of repository.Open or repository.Create. It answers with the id of the repository.
func (s *server) opener(open func(context.Context, repository.Config, repository.Hooks) (opened, error)) func(
	context.Context, repository.Config) (string, error) {
	return func(ctx context.Context, c repository.Config) (string, error) {
		<-s.started
		c.Cache = s.cache
		r, err := open(ctx, c, repository.Hooks{Confirm: s.confirm, Alive: func() { s.signs.Add(1) }, Moved: s.moved})
		if err != nil {
			return "", err
		}
		s.open.Store(r)
		return r.ID(), nil
	}
}

func (s *server) confirm(context.Context) error {
	_, err := callConfirm.Call(s.end, none{})
	return err
}

func (s *server) pulse(context.Context, none) (pulse, error) {
	select {
	case s.pulsed <- struct{}{}:
	default:
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p := pulse{Progress: s.progress, Signs: s.signs.Load(), Used: process.Used(), Traffic: s.traffic}
	s.traffic = repository.Traffic{}
	return p, nil
}

func (s *server) moved(t repository.Traffic) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.traffic.Sent, s.traffic.Received = s.traffic.Sent+t.Sent, s.traffic.Received+t.Received
}

func (s *server) report(p repository.Progress) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress = p
}

func (s *server) writeImage(r opened, ctx context.Context, j imageJob) (repository.Backup, error) {
	process.LeaveProcessors()
	defer s.report(repository.Progress{})
	return r.WriteImage(ctx, j.Job, offered{s.end, j.Source}, s.report)
}

func (s *server) writeSmall(r opened, ctx context.Context, all []imageJob) ([]repository.Backup, error) {
	process.LeaveProcessors()
	jobs, sources := make([]repository.ImageJob, len(all)), make([]repository.Source, len(all))
	for i, j := range all {
		jobs[i], sources[i] = j.Job, offered{s.end, j.Source}
	}
	return r.WriteSmall(ctx, jobs, sources)
}

func (s *server) compare(r opened, ctx context.Context, c comparison) (Compared, error) {
	differing, err := r.Compare(ctx, c.Backup, offered{s.end, c.Source})
	return compared(len(differing), err)
}

// compared turns damage that a comparison has met into its result.
func compared(differing int, err error) (Compared, error) {
	if f, ok := errors.AsType[*repository.Failure](err); ok && errors.Is(err, repository.ErrDamaged) {
		return Compared{Pieces: f.Pieces}, nil
	}
	return Compared{Equal: differing == 0}, err
}

func (s *server) check(r opened, ctx context.Context, j repository.CheckJob) (repository.Checked, error) {
	defer s.report(repository.Progress{})
	return r.Check(ctx, j, s.report)
}

func (s *server) openImage(r opened, ctx context.Context, id string) (openImage, error) {
	m, err := r.OpenImage(ctx, id)
	if err != nil {
		return openImage{}, err
	}
	h, _ := s.images.offer(m) // until the child ends
	return openImage{h, m.Size()}, nil
}
