package vault

import (
	"os"
	"syscall"

	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// heldDir is in memory. It has the recovery key that a stale state must not get, in a file like that of the ring. Root
// writes it, and the owner of the state reads it.
const heldDir = "/run/pmsapp-held"

func (m *Machine) hold(key recoverykey.Key) error {
	info, err := os.Stat(m.state)
	if err != nil {
		return err
	}
	owner, dir := info.Sys().(*syscall.Stat_t), m.at(heldDir)
	return inOrder(
		func() error { return os.MkdirAll(dir, 0o700) },
		func() error { return os.Lchown(dir, int(owner.Uid), int(owner.Gid)) },
		func() error { return writeRing(dir, []recoverykey.Key{key}) })
}

func (m *Machine) dropHeld() error { return os.RemoveAll(m.at(heldDir)) }

// ring returns the keys of this machine's state, and the one that is held.
func (m *Machine) ring() ([]recoverykey.Key, error) {
	var r Ring
	err := r.load(m.state, m.at(heldDir))
	return r.All(), err
}
