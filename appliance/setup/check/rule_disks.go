package check

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// Identity is what a state directory says about its node.
type Identity struct {
	Cluster ids.Cluster // zero: the node does not belong to a cluster yet
	Witness bool
	Err     error
}

// Dir describes the state directory.
type Dir struct {
	Err        error  // why this user cannot write to it; nil: it can
	Size, Free int64  // in bytes
	InMemory   bool   // its content is lost when the machine restarts
	FileSystem string // as mounttable.FileSystemOf
	LUN        string // the device of a LUN of pmsApp that it lies on; empty: none
}

// Pool describes a pool that the node has.
type Pool struct {
	Path string
	replica.PathInfo
	Err        error
	Known      ids.Pool      // the id of the pool that the node expects there; zero: none
	Former     bool          // a pool was at this path once, so the node creates no new pool there
	FileSystem string        // as mounttable.FileSystemOf
	Subvolume  uint64        // its st_dev, within which File is unique
	File       uint64        // its inode number: paths with the same number lead to the same directory
	LUN        string        // the device of a LUN of pmsApp that it lies on; empty: none
	Flush      time.Duration // how long a small durable write takes there; 0: it was not measured
	Guest      string        // the Proxmox guest that was given its disk; empty: none
}

const (
	// minStateFree is how many bytes must be free for a node to start.
	minStateFree = 16 << 20
	// minPoolSize is the size of the smallest useful pool, in bytes.
	minPoolSize = 1 << 30
)

// onLUN is the text of the finding for a pool or state directory that is stored on a LUN of pmsApp. ownDisk is the
// advice that goes with it.
const (
	onLUN   = "lies on %s, a LUN of pmsApp: if that is this cluster's, nothing can start after a power cut"
	ownDisk = "use a disk of this machine"
)

func (f Facts) checkIdentity() []Finding {
	switch err := f.Node.Err; {
	case err == nil || errors.Is(err, cluster.ErrNoCluster):
		return nil
	case errors.Is(err, os.ErrPermission):
		return []Finding{newFinding(Error, "state",
			"run this as the user of the node: root, with the service of the manual",
			"%s cannot be read by this user", f.Config.State)}
	default:
		return []Finding{newFinding(Error, "state", "", "%v", err)}
	}
}

func (f Facts) checkStateDir() (out []Finding) {
	path, s := f.Config.State, f.State
	switch {
	case errors.Is(s.Err, os.ErrNotExist):
		return []Finding{newFinding(Error, "state", "install -d -m 700 "+path, "%s is not there", path)}
	case errors.Is(s.Err, syscall.EROFS):
		return []Finding{newFinding(Error, "state",
			"mount it for writing; the kernel makes a file system read-only when its "+
				"disk fails (dmesg)", "%s is read-only", path)}
	case s.Err != nil:
		return []Finding{newFinding(Error, "state", "name a directory in which the node may write", "%s: %v", path,
			s.Err)}
	case s.Free < minStateFree:
		return []Finding{newFinding(Error, "state",
			"free some space there: without it nothing can be changed, and no node can leave "+
				"a volume's in-sync set", "%s is full: %d MiB are free", path, s.Free>>20)}
	case s.InMemory:
		out = append(out, newFinding(Error, "state", "name a directory on a disk",
			"%s is in memory: this node's keys and its vote are gone when the machine restarts", path))
	case health.StateNearlyFull(s.Size, s.Free):
		out = append(out, newFinding(Warning, "state", "free some space there", "%s is almost full: %d MiB are free",
			path,
			s.Free>>20))
	}
	if s.LUN != "" {
		out = append(out, newFinding(Warning, "state", ownDisk, "%s "+onLUN, path, s.LUN))
	}
	for _, p := range f.Pools {
		isUnbounded := !p.Pool.IsZero() && !p.IsBounded // A new pool gets a reserve.
		if p.Err == nil && !p.Device && p.Warning == "" && p.FileSystem == s.FileSystem && isUnbounded {
			out = append(out, newFinding(Warning, "state",
				"give the pool a reserve (pmsapp pool set), or a file system of its own",
				"%s is on the file system of pool %s: when that is full, nothing can be changed", path, p.Path))
			break
		}
	}
	return out
}

func (f Facts) checkPools() (out []Finding) {
	if f.Node.Witness {
		if len(f.Pools) > 0 {
			out = append(out, newFinding(Error, "pools", "take them out of the file, or join again without --witness",
				"a witness has no pools"))
		}
		return out
	}
	if len(f.Pools) == 0 {
		return []Finding{newFinding(Warning, "pools", "name an empty directory on a disk of its own, as in "+
			"pools = [\"/srv/pool1\"]; a witness needs none", "this node has no pool, so it can hold no volume")}
	}
	for i, p := range f.Pools {
		for _, q := range f.Pools[:i] {
			switch {
			case p.Err != nil || q.Err != nil:
			case p.File == q.File && p.Subvolume == q.Subvolume:
				out = append(out, newFinding(Error, "pools", "name it once", "%s and %s are the same place", q.Path,
					p.Path))
			case !p.Pool.IsZero() && p.Pool == q.Pool:
				out = append(out, newFinding(Error, "pools",
					"take the copy out of the file; empty it before it is used again",
					"%s is a copy of %s", p.Path, q.Path))
			}
		}
		out = append(out, f.checkPool(p)...)
	}
	return out
}

// checkForeignDisks finds the pools that are stored on a LUN of pmsApp, or on a disk that is assigned to a Proxmox
// guest.
func (f Facts) checkForeignDisks() (out []Finding) {
	for _, p := range f.Pools {
		severity := Error
		if !p.Known.IsZero() || p.Former { // the node has replicas there, and goes on using them
			severity = Warning
		}
		if p.LUN != "" {
			out = append(out, newFinding(severity, "pools", ownDisk, "%s: it "+onLUN, p.Path, p.LUN))
		} else if p.Guest != "" {
			out = append(out, newFinding(severity, "pools", "name another, or take the disk from the guest",
				"%s: guest %s has this disk", p.Path, p.Guest))
		}
	}
	return out
}

// checkPool checks a single pool.
func (f Facts) checkPool(p Pool) (out []Finding) {
	finding := func(s Severity, do, text string, a ...any) []Finding {
		return append(out, newFinding(s, "pools", do, "%s", p.Path+": "+fmt.Sprintf(text, a...)))
	}
	known := !p.Known.IsZero() || p.Former
	switch {
	case p.LUN != "" || p.Guest != "":
		return nil // checkForeignDisks reports it
	case errors.Is(f.Node.Err, cluster.ErrLocked):
		return nil // nothing is known of its pools yet
	case errors.Is(p.Err, replica.ErrInUse) && f.Runs:
		return nil // the running node uses it, and reports its state itself
	case known && errors.Is(p.Err, replica.ErrNotEmpty) && replica.MayBePool(p.Err):
		return finding(Warning, "", "%v", p.Err)
	case known && (errors.Is(p.Err, replica.ErrNotEmpty) || !p.Cluster.IsZero() && p.Cluster != f.Node.Cluster &&
		!f.Node.Cluster.IsZero()):
		return finding(Warning, "connect or mount the pool's disk, and name it by a path that stays (/dev/disk/by-id)",
			"it was a pool, and leads to other data now, which the node does not touch")
	case errors.Is(p.Err, replica.ErrInUse):
		return finding(Error, "name another; lsblk shows what uses a device",
			"another node on this machine has it open, or the device is mounted, or a part of something")
	case errors.Is(p.Err, os.ErrNotExist) && known:
		return finding(Warning, "mount or connect its disk; the node goes on without it", "the pool is not there")
	case errors.Is(p.Err, os.ErrNotExist):
		return finding(Error, "make the directory, or mount its disk", "there is no such directory or device")
	case errors.Is(p.Err, os.ErrPermission):
		return finding(Error, "run this as the user of the node", "it cannot be read by this user")
	case errors.Is(p.Err, replica.ErrNotEmpty) && !replica.MayBePool(p.Err):
		return finding(Error, "name an empty directory; pmsapp pool format --wipe gives up what a device holds", "%v",
			p.Err)
	case p.Err != nil:
		return finding(Error, "", "%v", p.Err)
	case !p.Cluster.IsZero() && p.Cluster != f.Node.Cluster:
		do := "name another: this one may have the last copy of a volume"
		if f.Node.Cluster.IsZero() {
			do = "join that cluster with this machine, or restore it here (pmsapp init --restore); or n" + do[1:]
		}
		return finding(Error, do, "it is a pool of another cluster (%s)", p.Cluster)
	case known && p.Pool.IsZero():
		return finding(Warning, "mount its disk; the node goes on without it",
			"it was a pool, and is empty now: is its disk mounted?")
	}
	isMeant := p.IsOnRoot && p.Pool.IsZero() && f.Config.MeansSystemDisk(p.Path)
	if p.Warning != "" && !isMeant {
		out = finding(Warning, "", "%s", p.Warning)
	}
	switch {
	case p.Size < minPoolSize:
		out = finding(Warning, "", "it has only %d MiB", p.Size>>20)
	case p.Free >= 0 && poolspace.NeedsWarning(p.Size, p.Free, false):
		out = finding(Warning, "free some space, or add a pool", "it is almost full: %d MiB are free", p.Free>>20)
	}
	return out
}
