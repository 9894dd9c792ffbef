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

// Main is the main function of the child process. args are the arguments after Command. It returns the exit status, as
// soon as the connection has ended or the leader is silent. The process must exit then, whatever its goroutines wait
// for.
func Main(args []string, stderr io.Writer) int {
	conn, cache, err := process.Enter(args)
	if err != nil {
		fmt.Fprintln(stderr, "pmsapp:", err)
		return 2
	}
	Serve(conn, cache)
	return 0
}

// server is the state of the child process. It answers the leader's calls.
type server struct {
	cache        string
	end          *wire.Endpoint
	started      chan struct{} // closed when end is set
	gotHeartbeat chan struct{} // signals a heartbeat request of the leader; buffered for one
	images       sourceTable
	signsOfLife  atomic.Uint64 // counts the calls of repository.Hooks.Alive
	open         atomic.Pointer[repository.Repository]

	mu       sync.Mutex // guards what follows
	progress repository.Progress
	traffic  repository.Traffic // since the last heartbeat
}

// Serve answers the leader until the connection ends, or the leader has been silent for too long.
func Serve(conn io.ReadWriteCloser, cache string) {
	s := &server{cache: cache, started: make(chan struct{}), gotHeartbeat: make(chan struct{}, 1)}
	s.end = wire.Open(conn, s.handlers())
	defer s.end.Close()
	close(s.started)
	for {
		select {
		case <-s.gotHeartbeat:
		case <-s.end.Done():
			return
		case <-time.After(heartbeatTimeout):
			return
		}
	}
}

// openRepository is the repository of a child.
type openRepository = *repository.Repository

func (s *server) handlers() wire.Handlers {
	h := wire.Handlers{}
	s.images.addHandlers(h)
	s.handleFiles(h)
	wire.Handle(h, callWriteShare, repositoryHandler(s, s.writeShare))
	wire.Handle(h, callCompareShare, repositoryHandler(s, s.compareShare))
	wire.Handle(h, callHeartbeat, s.heartbeat)
	wire.Handle(h, callLowerPriority, func(context.Context, none) (none, error) {
		process.LowerPriority()
		return none{},
			nil
	})
	wire.Handle(h, callHostKey, repository.HostKey)
	wire.Handle(h, callCreate, s.openHandler(repository.Create))
	wire.Handle(h, callOpen, s.openHandler(repository.Open))
	wire.Handle(h, callRefresh, handlerNoResult(s, func(r openRepository, ctx context.Context,
		_ none) error {
		return r.Refresh(ctx)
	}))
	wire.Handle(h, callList, handlerNoArgument(s, openRepository.List))
	wire.Handle(h, callIsListIncomplete, handlerNoArgument(s, func(r openRepository, _ context.Context) (bool,
		error) {
		return r.IsListIncomplete(), nil
	}))
	wire.Handle(h, callMountOf, func(_ context.Context, dir string) (address.Mount, error) {
		return address.MountOf(cmp.Or(dir, s.cache)), nil
	})
	wire.Handle(h, callLocate, func(_ context.Context, dir string) (realpath.Location, error) {
		return realpath.Of(cmp.Or(dir, filepath.Dir(s.cache))), nil
	})
	wire.Handle(h, callHasLocks, handlerNoArgument(s, openRepository.HasLocks))
	wire.Handle(h, callVersions, handlerNoArgument(s, func(r openRepository, _ context.Context) (bool,
		error) {
		return r.KeepsVersions(), nil
	}))
	wire.Handle(h, callCheckpoints, handlerNoArgument(s, openRepository.Checkpoints))
	wire.Handle(h, callDelete, handlerNoResult(s, func(r openRepository, ctx context.Context, ids []string) error {
		return r.Delete(ctx, ids...)
	}))
	wire.Handle(h, callWriteImage, repositoryHandler(s, s.writeImage))
	wire.Handle(h, callUnchanged, repositoryHandler(s, openRepository.SaveUnchanged))
	wire.Handle(h, callWriteSmall, repositoryHandler(s, s.writeSmall))
	wire.Handle(h, callCompare, repositoryHandler(s, s.compare))
	wire.Handle(h, callOpenImage, repositoryHandler(s, s.openImage))
	wire.Handle(h, callSaveRun, repositoryHandler(s, func(r openRepository, ctx context.Context,
		n newRun) (repository.Run, error) {
		return r.SaveRun(ctx, n.Run, n.Files)
	}))
	wire.Handle(h, callStreamRun, repositoryHandler(s, s.streamRun))
	wire.Handle(h, callReadSite, repositoryHandler(s, openRepository.ReadSite))
	wire.Handle(h, callRuns, handlerNoArgument(s, openRepository.Runs))
	wire.Handle(h, callReadRun, repositoryHandler(s, openRepository.ReadRun))
	wire.Handle(h, callTokens, handlerNoArgument(s, openRepository.Tokens))
	wire.Handle(h, callSaveToken, handlerNoResult(s, openRepository.SaveToken))
	wire.Handle(h, callCheck, repositoryHandler(s, s.check))
	wire.Handle(h, callRepair, handlerNoResult(s, openRepository.Repair))
	wire.Handle(h, callCollectGarbage, handlerNoResult(s, openRepository.CollectGarbage))
	wire.Handle(h, callUnexpired, handlerNoArgument(s, openRepository.Unexpired))
	wire.Handle(h, callExtendLocks, handlerNoArgument(s, openRepository.ExtendLocks))
	return h
}

var errNotOpen = errors.New("the backup process has not opened a repository")

// repositoryHandler turns a method of the repository into a handler. handlerNoResult and handlerNoArgument do the same
// for a method without a result, and for one without an argument.
func repositoryHandler[In, Out any](s *server, fn func(openRepository, context.Context, In) (Out,
	error)) func(context.Context, In) (Out,
	error) {
	return func(ctx context.Context, in In) (out Out, err error) {
		r := s.open.Load()
		if r == nil {
			return out, errNotOpen
		}
		return fn(r, ctx, in)
	}
}

func handlerNoResult[In any](s *server, fn func(openRepository, context.Context, In) error) func(context.Context,
	In) (none, error) {
	return repositoryHandler(s, func(r openRepository, ctx context.Context, in In) (none, error) {
		return none{},
			fn(r, ctx, in)
	})
}

func handlerNoArgument[Out any](s *server, fn func(openRepository, context.Context) (Out, error)) func(context.Context,
	none) (Out, error) {
	return repositoryHandler(s, func(r openRepository, ctx context.Context, _ none) (Out, error) { return fn(r, ctx) })
}

// openHandler makes a handler of repository.Open or repository.Create. It answers with the id of the repository.
func (s *server) openHandler(open func(context.Context, repository.Config, repository.Hooks) (openRepository,
	error)) func(
	context.Context, repository.Config) (string, error) {
	return func(ctx context.Context, c repository.Config) (string, error) {
		<-s.started
		c.Cache = s.cache
		r, err := open(ctx, c, repository.Hooks{Confirm: s.confirm, Alive: func() { s.signsOfLife.Add(1) },
			OnTraffic: s.addTraffic})
		if err != nil {
			return "", err
		}
		s.open.Store(r)
		return r.ID(), nil
	}
}

func (s *server) confirm(context.Context) error {
	_, err := wire.Call(s.end, callConfirm, none{})
	return err
}

func (s *server) heartbeat(context.Context, none) (heartbeat, error) {
	select {
	case s.gotHeartbeat <- struct{}{}:
	default:
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p := heartbeat{Progress: s.progress, Signs: s.signsOfLife.Load(), CPUTime: process.CPUTime(), Traffic: s.traffic,
		StreamsRuns: true}
	s.traffic = repository.Traffic{}
	return p, nil
}

func (s *server) addTraffic(t repository.Traffic) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.traffic.Sent, s.traffic.Received = s.traffic.Sent+t.Sent, s.traffic.Received+t.Received
}

func (s *server) setProgress(p repository.Progress) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress = p
}

func (s *server) writeImage(r openRepository, ctx context.Context, j imageJob) (repository.Backup, error) {
	process.UseHalfOfProcessors()
	defer s.setProgress(repository.Progress{})
	return r.WriteImage(ctx, j.Job, remoteSource{s.end, j.Source}, s.setProgress)
}

func (s *server) writeSmall(r openRepository, ctx context.Context, all []imageJob) ([]repository.Backup, error) {
	process.UseHalfOfProcessors()
	jobs, sources := make([]repository.ImageJob, len(all)), make([]repository.Source, len(all))
	for i, j := range all {
		jobs[i], sources[i] = j.Job, remoteSource{s.end, j.Source}
	}
	return r.WriteSmall(ctx, jobs, sources)
}

func (s *server) compare(r openRepository, ctx context.Context, c compareRequest) (Compared, error) {
	differing, err := r.Compare(ctx, c.Backup, remoteSource{s.end, c.Source})
	return compareResult(len(differing), err)
}

// compareResult builds the result of a comparison. A damaged chunk is a result, and no error.
func compareResult(differing int, err error) (Compared, error) {
	if f, ok := errors.AsType[*repository.Failure](err); ok && errors.Is(err, repository.ErrDamaged) {
		return Compared{Chunks: f.Chunks}, nil
	}
	return Compared{Equal: differing == 0}, err
}

func (s *server) check(r openRepository, ctx context.Context, j repository.CheckJob) (repository.Checked, error) {
	defer s.setProgress(repository.Progress{})
	return r.Check(ctx, j, s.setProgress)
}

func (s *server) openImage(r openRepository, ctx context.Context, id string) (openImage, error) {
	m, err := r.OpenImage(ctx, id)
	if err != nil {
		return openImage{}, err
	}
	h, _ := s.images.register(m) // until the child ends
	return openImage{h, m.Size()}, nil
}
