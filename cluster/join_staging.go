package cluster

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/ownfile"
)

// Init and Join can prepare a node in a separate directory. AdoptStateDir then moves the result into the node's state
// directory. Until then the machine belongs to no cluster.

// AdoptStateDir moves the files that Init or Join has made from one directory to another one on the same file system.
// The file with the identity is moved last, by one rename. So an interrupted attempt leaves files without an identity,
// and such files are ignored. AdoptStateDir returns ErrMember if the target directory belongs to a node already.
func AdoptStateDir(from, to string) error {
	if err := CheckVacant(to); err != nil {
		return err
	}

	// Root moves these files, and the daemon's user could replace their directory by a link.
	staged, err := os.OpenFile(from, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return fmt.Errorf("moving the prepared state into its place: %w", err)
	}
	defer staged.Close()

	move := func(name string) error {
		return unix.Renameat(int(staged.Fd()), name, unix.AT_FDCWD, filepath.Join(to, name))
	}

	files, err := staged.ReadDir(-1)
	identity := filepath.Base(identityPath(from))
	for _, f := range files {
		if f.Name() != identity {
			err = errors.Join(err, move(f.Name()))
		}
	}
	if err == nil {
		err = ownfile.SyncDir(to)
	}
	if err == nil {
		err = move(identity)
	}
	if err == nil {
		err = ownfile.SyncDir(to)
	}
	if err != nil {
		return fmt.Errorf("moving the prepared state into its place: %w", err)
	}
	return nil
}

// queryTimeout is how long QueryPeers waits for each node.
const queryTimeout = 3 * time.Second

// QueryPeers calls an RPC method on the cluster's nodes, one after the other, and yields their responses. It uses the
// addresses that this machine got when it joined. It is for a machine that does not run as a node yet. dir is the
// directory in which Join has stored the identity. Nodes that do not answer, or do not know the method, are skipped.
func QueryPeers[Q, A any](ctx context.Context, dir string, method Method[Q, A], in Q) iter.Seq[A] {
	return func(yield func(A) bool) {
		id, err := loadIdentity(dir)
		if err != nil {
			return
		}
		for _, addr := range id.Peers {
			var a A
			if id.callAt(ctx, addr, string(method), in, &a) == nil && !yield(a) {
				return
			}
		}
	}
}

func (id *identity) callAt(ctx context.Context, addr, method string, in, out any) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	c, err := id.dial(ctx, addr, ids.Node{}, streamCall)
	if err != nil {
		return err
	}
	return callOnStream(ctx, c, method, in, out)
}
