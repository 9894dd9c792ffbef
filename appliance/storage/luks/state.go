package luks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/exclusive"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ownfile"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// This file moves a state directory into LUKS, and mounts that over the directory.

const (
	stateMapping = "pmsapp_state"
	identityName = "identity"
	// The LUKS file of a state directory starts with at least minStateSize bytes. It grows by stateStep when less than
	// stateStep is free inside it. When it is created or grows, it leaves stateStep bytes free on the file system that
	// contains it.
	minStateSize = 1 << 30
	stateStep    = 256 << 20
)

// IsEncrypted reports whether a state directory is encrypted and unlocked, which means that its LUKS file is mounted
// over it.
func IsEncrypted(state string) bool { return blockdev.Under("/", state).CryptName() == stateMapping }

// IsLocked reports whether a state directory is encrypted, and its LUKS file is not mounted yet.
func IsLocked(state string) bool {
	b, _ := readOwned(state, identityName)
	return string(b) == cluster.LockedIdentity
}

// LockShared waits while a state directory is being encrypted, and then keeps an encryption from starting until the
// caller calls release.
func LockShared(ctx context.Context, state string) (release func()) {
	c, err := awaitLock(ctx, state, exclusive.LockShared)
	if err != nil { // root could not lock such a directory either
		return func() {}
	}
	return func() { c.Close() }
}

// stateFile returns the path of the LUKS file that contains the encrypted state directory. During a conversion, that
// file has the path newFile until the unencrypted state is erased.
func (m *Machine) stateFile() string { return m.state + ".luks" }
func (m *Machine) newFile() string   { return m.state + ".luks.new" }

// sizeFor returns the size of the LUKS file for a directory. It refuses a directory that contains links, mounts, a
// pool, a backup repository or the configuration file.
func (m *Machine) sizeFor(from string) (int64, error) {
	if err := checkParents(m.state); err != nil {
		return 0, err
	}
	dir, err := os.OpenRoot(from)
	if err != nil {
		return 0, err
	}
	defer dir.Close()
	var used int64
	devices := map[uint64]bool{}
	if err := walkState(dir, func(name string, info fs.FileInfo) error {
		used += info.Size()
		devices[uint64(info.Sys().(*syscall.Stat_t).Dev)] = true
		if len(devices) > 1 || !info.IsDir() && !info.Mode().IsRegular() ||
			slices.Contains([]string{"pmsapp-pool", "kopia.repository.f", "pmsapp.toml"}, info.Name()) {
			return fmt.Errorf("%s is a link or a mount, or belongs to a pool, a repository or the configuration: "+
				"move it out of the state directory", filepath.Join(from, name))
		}
		return nil
	}); err != nil {
		return 0, err
	}
	size := max(minStateSize, (used*9/8/stateStep+3)*stateStep)
	if left, err := os.Stat(m.newFile()); err == nil {
		return size, m.checkFreeSpace(size - left.Size())
	}
	return size, m.checkFreeSpace(size)
}

func (m *Machine) checkFreeSpace(more int64) error {
	_, free, err := diskSpace(filepath.Dir(m.state))
	if err == nil && free < more+stateStep {
		err = fmt.Errorf("the encrypted state needs %s in %s, where %s are free: free some space there",
			humanize.Bytes(more+stateStep), filepath.Dir(m.state), humanize.Bytes(free))
	}
	return err
}

// EncryptState copies the node's files from a directory (the parameter from) into a new LUKS file, and mounts that file
// as the state directory. The directory to copy may be the state directory itself. The commit point is an atomic
// rename, which replaces the unencrypted identity file by cluster.LockedIdentity. After a crash before that rename, the
// unencrypted state is still the valid one.
func (m *Machine) EncryptState(ctx context.Context, from string, keys []recoverykey.Key) error {
	turn, err := m.lockState(ctx)
	if err != nil {
		return err
	}
	defer turn.Close()
	switch _, err := readOwned(from, identityName); {
	case IsEncrypted(m.state):
		return fmt.Errorf("an encrypted state is still mounted: umount %s, and put that directory aside", m.state)
	case err != nil:
		return err
	case IsLocked(from):
		return cluster.ErrLocked
	case from != m.state && exists(filepath.Join(m.state, identityName)):
		return cluster.ErrMember
	}
	soon, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	stopped, err := awaitLock(soon, m.state, exclusive.Lock)
	if err != nil {
		return fmt.Errorf("the node has not stopped: %w", err)
	}
	defer stopped.Close()
	size, err := m.sizeFor(from)
	if err != nil {
		return err
	}
	if err := inOrder(m.dropHeld, m.keepFormerStateFile, func() error {
		return m.buildNewFile(ctx, from, size,
			keys)
	}); err != nil {
		return errors.Join(err, m.discardNewFile(context.WithoutCancel(ctx)))
	}
	if from != m.state { // whatever lies in the state directory was not copied, so it must not be erased
		if err := m.renameNewFile(); err != nil {
			return err
		}
	}
	if err := m.markLocked(); err != nil {
		return err
	}
	return m.mountState(ctx)
}

// discardNewFile cleans up after an attempt to encrypt the state directory that ended before its commit point,
// markLocked.
func (m *Machine) discardNewFile(ctx context.Context) error {
	m.sweepWorkspaces(ctx) // One of them may have the file mounted.
	if err := m.luksClose(ctx, stateMapping); err != nil {
		return err
	}
	return os.RemoveAll(m.newFile())
}

// buildNewFile creates the LUKS file newFile, and copies the directory named by the parameter from into it. As a test,
// it then opens the file in the same way as after a reboot.
func (m *Machine) buildNewFile(ctx context.Context, from string, size int64, keys []recoverykey.Key) error {
	file, device := m.newFile(), mapperPath(stateMapping)
	return inOrder(
		func() error { return m.discardNewFile(ctx) },
		func() error { return os.WriteFile(file, nil, 0o600) },
		func() error { return m.allocate(ctx, file, size) },
		func() error { return m.luksFormat(ctx, keys[0], file, 512) },
		func() error { return m.luksOpen(ctx, keys[:1], file, stateMapping) },
		func() error {
			return m.runNoInput(ctx, "mkfs.ext4", "-qF", "-m0", "-b4096", "-i65536", "-Jsize=16", "-Enodiscard", device)
		},
		func() error { return m.fillState(ctx, from, keys) },
		func() error { return cmp.Or(syncPath(file), syncPath(filepath.Dir(file))) },
		func() error { return m.openState(ctx, file, keys[0]) })
}

func (m *Machine) fillState(ctx context.Context, from string, keys []recoverykey.Key) error {
	return m.withWorkspace(ctx, m.path(runtimeDir), func(w workspace) error {
		at := w.mountPoint()
		return inOrder(
			func() error { return os.Mkdir(at, 0o700) },
			func() error { return m.mount(ctx, stateMapping, at) },
			func() error { return copyStateWithKeys(at, from, keys) },
			func() error { return m.runNoInput(ctx, "umount", at) })
	})
}

func inOrder(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// keepFormerStateFile renames and keeps the LUKS file of a former node, whose state directory an admin has moved away.
func (m *Machine) keepFormerStateFile() error {
	if !exists(m.stateFile()) {
		return nil
	}
	return os.Rename(m.stateFile(), m.stateFile()+time.Now().UTC().Format(".former-20060102150405.000"))
}

func (m *Machine) allocate(ctx context.Context, file string, size int64) error {
	return cmp.Or(m.runNoInput(ctx, "fallocate", "--length", strconv.FormatInt(size, 10), file), syncPath(file))
}

func copyStateWithKeys(dir, from string, keys []recoverykey.Key) error {
	source, err := os.OpenRoot(from)
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer target.Close()
	if err := copyState(source, target); err != nil {
		return err
	}
	if _, _, err := cluster.PeekIdentity(dir); err != nil { // here the daemon cannot change the files
		return err
	}
	return writeKeyring(dir, keys)
}

func (m *Machine) markLocked() error {
	return inDir(m.state, func(dir *os.Root) error {
		plain, absent := ownfile.OpenIn(dir, identityName, os.O_WRONLY, 0)
		if absent == nil {
			defer plain.Close()
		}
		err := writeOwned(m.state, identityName, []byte(cluster.LockedIdentity))
		if err == nil && absent == nil {
			overwrite(plain, 0)
		}
		return err
	})
}

func (m *Machine) renameNewFile() error {
	return cmp.Or(os.Rename(m.newFile(), m.stateFile()), syncPath(filepath.Dir(m.state)))
}

// openState creates the dm-crypt mapping for the LUKS file of the state directory, and runs e2fsck on it.
func (m *Machine) openState(ctx context.Context, file string, key recoverykey.Key) error {
	if err := m.luksClose(ctx, stateMapping); err != nil {
		return err
	}
	if err := m.luksOpen(ctx, []recoverykey.Key{key}, file, stateMapping); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	const corrected = 3 // the highest status with which e2fsck(8) leaves no errors
	err := m.runNoInput(ctx, "e2fsck", "-p", mapperPath(stateMapping))
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() && exit.ExitCode() <= corrected {
		return nil
	} else if ok {
		return fmt.Errorf("the file system of the state needs a repair: stop pmsapp, run pmsapp unlock and then "+
			"e2fsck %s, and start pmsapp (%w)", mapperPath(stateMapping), err)
	}
	return err
}

func (m *Machine) mount(ctx context.Context, mapping, at string) error {
	return m.runNoInput(ctx, "mount", mapperPath(mapping), at, "-t", "ext4", "-o", "nodev,nosuid,noexec,noatime")
}

// mountState mounts the open dm-crypt mapping over the state directory. If the directory has just been encrypted, it
// first erases the unencrypted files, and renames the new LUKS file into place.
func (m *Machine) mountState(ctx context.Context) error {
	if !exists(m.stateFile()) {
		dir, err := os.OpenRoot(m.state)
		if err != nil {
			return err
		}
		defer dir.Close()
		if err := inOrder(
			func() error { return syncPath(m.state) }, // the process that has run markLocked may have died before that
			func() error { return eraseAll(dir, func(name string) bool { return name == identityName }) },
			m.renameNewFile); err != nil {
			return err
		}
	}
	if err := os.RemoveAll(m.newFile()); err != nil { // A re-encryption has not reached its rename.
		return err
	}
	m.forbidSwap(ctx)
	if makeDir(m.path(Cache), 0o700) == nil { // otherwise the cache is in the state
		_ = m.runNoInput(ctx, "chown", "pmsapp:", m.path(Cache)) // A node without that user runs as root.
	}
	return m.mount(ctx, stateMapping, m.state)
}

// forbidSwap keeps the node's memory, which contains the recovery keys, out of swap. Only encrypted nodes need that. It
// fails silently if the unit pmsapp.service does not exist, and pmsapp check warns of unencrypted swap.
func (m *Machine) forbidSwap(ctx context.Context) {
	_ = m.runNoInput(ctx, "systemctl", "set-property", "--runtime", "pmsapp.service", "MemorySwapMax=0")
}

// IsAlmostFull reports whether an encrypted state directory has so little free space that its LUKS file should be
// enlarged.
func IsAlmostFull(state string) bool {
	size, free, err := diskSpace(state)
	return err == nil && free < max(stateStep, size/8)
}

func (m *Machine) growState(ctx context.Context) error {
	turn, err := m.lockState(ctx)
	if err != nil {
		return err
	}
	defer turn.Close()
	layers := blockdev.Under("/", m.state).Layers()
	if !IsEncrypted(m.state) || !IsAlmostFull(m.state) || len(layers) < 2 {
		return nil
	}
	// The new size is computed from the size of the file system and not of the file, so repeated failed attempts do not
	// keep enlarging the file.
	size, _, err := diskSpace(m.state)
	size = (size*9/8/stateStep + 2) * stateStep
	return inOrder(
		func() error { return cmp.Or(err, m.checkFreeSpace(size-layers[1].Size())) },
		func() error { return m.allocate(ctx, m.stateFile(), size) },
		func() error { return m.runNoInput(ctx, "losetup", "--set-capacity", "/dev/"+layers[1].Name()) },
		func() error { return m.runNoInput(ctx, "cryptsetup", "resize", stateMapping) },
		func() error { return m.runNoInput(ctx, "resize2fs", mapperPath(stateMapping)) })
}
