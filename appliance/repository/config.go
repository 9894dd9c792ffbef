package repository

import (
	"context"
	"time"
)

// Config says where a repository is, and how it is used. It passes through gob.
type Config struct {
	Address    string // see package address
	Passphrase string
	// ID is kopia's unique id, in hex. If it is set, a place that has no repository or another one is ErrNotThere.
	// Open needs it for writing.
	ID string

	AccessKey, SecretKey string // for S3; neither may be empty
	CA                   string // for S3: certificates in PEM, which are trusted instead of the machine's
	SSHKey               string // for SFTP: our private key, from NewSSHKey
	Fingerprint          string // for SFTP: that of the server's key, from HostKey

	ReadOnly bool
	AsOf     time.Time // if set, a bucket with versions is shown as it was then, and is only read
	LockDays int       // if not 0, objects are locked for so many days and LockMargin
	Limit    int64     // bytes a second that are uploaded, at most; 0 means no limit

	// Cache is the directory for indexes and lists, which are encrypted or say nothing about the data. One process
	// uses it at a time. Each Open makes a new cache in it, and Close removes that, so no check sees old bytes.
	Cache string
	// Memory is a directory in memory, such as one in /run, for at most 32 MiB of pieces. Empty means Cache.
	Memory string
	// Timeout is how long the place may do nothing before a call ends with ErrHangs. 0 means two minutes.
	Timeout time.Duration
}

// LockMargin is how much longer than Config.LockDays an object is locked. ExtendLocks must run at least that often.
const LockMargin = 7 * 24 * time.Hour

// Hooks are the functions that a repository calls. Each may be nil.
type Hooks struct {
	// Confirm is called before each deletion and each write of an index, from any goroutine. If it fails, nothing is
	// deleted or written, and the call ends with ErrNotConfirmed (invariant 36).
	Confirm func(context.Context) error
	// Alive is called after each call to the storage, and every second while one is within its time or waits for the
	// limit. It must not block.
	Alive func()
	// Now replaces the clock, in tests.
	Now func() time.Time
}
