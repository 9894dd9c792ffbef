package appliance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/ports"
	"github.com/pmsapp/pmsapp/appliance/monitor/support"
	"github.com/pmsapp/pmsapp/appliance/storage/diskencryption"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/owner"
	"github.com/pmsapp/pmsapp/internal/ownfile"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// minProcs is the lowest value of GOMAXPROCS: how many goroutines may run or be in a system call at once. Disk I/O is a
// blocking system call, and the Go scheduler reuses the processor (P) of a blocked goroutine only after a while. With
// the default value, a machine with two CPUs would keep only two disk requests in flight, and would run nothing else
// meanwhile.
const minProcs = 8

// recentLogBytes is how many bytes of the newest log entries go into the support bundle.
const recentLogBytes = 2 << 20

// Serve runs the node that a configuration file describes until ctx ends, and logs to out. On SIGHUP it reads the file
// again. It calls the function check regularly, and the status shows the problems of the machine that this function
// finds. The function extend makes the node's extensions; the program passes extensions.All.
func Serve(ctx context.Context, file string, out io.Writer, check Check, extend func(Core) Extensions) error {
	cfg, err := config.Load(file)
	if err != nil {
		return err
	}
	ownfile.ServeFrom(cfg.State)
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(max(minProcs, runtime.GOMAXPROCS(0)))
	}
	var level slog.LevelVar
	level.Set(cfg.Log.Level)
	recent := support.NewLog(recentLogBytes)
	log := newLogger(io.MultiWriter(out, recent), cfg.Log.Format, &level)

	hup := make(chan os.Signal, 1)
	signal.Notify(hup, syscall.SIGHUP)
	defer signal.Stop(hup)
	rctx, cancel := context.WithCancel(ctx)
	defer cancel()
	reloads := make(chan config.Reloadable)
	go func() {
		for {
			select {
			case <-rctx.Done():
				return
			case <-hup:
			}
			next, err := config.Load(file)
			if err != nil {
				log.Error("the configuration could not be read again, so the node keeps its present settings", "err",
					err)
				continue
			}
			level.Set(next.Log.Level)
			select {
			case reloads <- next.Reloadable:
			case <-rctx.Done():
				return
			}
		}
	}()
	kept := processState{log, recent, check, extend, reloads, diskencryption.NewLocal(cfg.State)}
	for {
		if err := run(ctx, cfg, kept); !errors.Is(err, errRestart) {
			return addStartHint(owner.Explain(err, cfg.State), file)
		}
		if next, err := config.Load(file); err == nil { // it may have been read again since the first start
			cfg.Reloadable = next.Reloadable
		}
	}
}

func newLogger(out io.Writer, format string, level slog.Leveler) *slog.Logger {
	o := &slog.HandlerOptions{Level: level}
	if format == "json" {
		return slog.New(slog.NewJSONHandler(out, o))
	}
	return slog.New(slog.NewTextHandler(out, o))
}

// addStartHint adds to an error what the user can do about it.
func addStartHint(err error, file string) error {
	var port *net.OpError
	switch {
	case err == nil:
		return nil
	case errors.Is(err, cluster.ErrNoCluster):
		return fmt.Errorf("%w: pmsapp init --config %s makes a new one; pmsapp join TOKEN --config %s joins the one "+
			"where pmsapp node token printed TOKEN", cluster.ErrNoCluster, file, file)
	case errors.Is(err, cluster.ErrRemoved):
		return fmt.Errorf("%w: to use this machine again, put its state directory aside, and let it join with new, "+
			"empty pools; keep the old ones until pmsapp status shows all volumes in sync", err)
	case errors.Is(err, cluster.ErrInUse), errors.Is(err, replica.ErrInUse):
		return fmt.Errorf("%w: is pmsapp serve running already?", err)
	// The listen error of package cluster does not name the setting that configures the port, so the name is added
	// here. All other sockets are opened by ports.Listen, whose errors name the setting.
	case errors.As(err, &port) && port.Op == "listen" && port.Addr != nil:
		return ports.ListenError("address.cluster", port.Net, port.Addr.String(), port.Err)
	}
	return err
}
