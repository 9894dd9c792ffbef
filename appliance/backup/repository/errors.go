package repository

import (
	"context"
	"errors"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/fault"
)

// Problem names a kind of error. It is passed on by the child process, and is the reason that REST sends.
type Problem string

// Error implements error, so that errors.Is(err, ErrFull) works.
func (p Problem) Error() string { return problemTexts[p].text }

// Unwrap returns an error from which package fault can read the problem's kind, reason and hint.
func (p Problem) Unwrap() error {
	s := problemTexts[p]
	return fault.Named(string(p), s.kind, s.text, s.hint)
}

// These are the problems. problemTexts describes when each one is returned.
const (
	ErrPassphrase   Problem = "wrong-passphrase"
	ErrKey          Problem = "wrong-key"
	ErrNoBucket     Problem = "no-such-bucket"
	ErrFull         Problem = "repository-full"
	ErrNotThere     Problem = "repository-not-there"
	ErrNotEmpty     Problem = "place-not-empty"
	ErrExists       Problem = "repository-exists"
	ErrUnreachable  Problem = "repository-unreachable"
	ErrHangs        Problem = "repository-hangs"
	ErrHostKey      Problem = "unknown-host-key"
	ErrCertificate  Problem = "unknown-certificate"
	ErrDenied       Problem = "repository-denied"
	ErrDamaged      Problem = "damaged-piece"
	ErrBadIndex     Problem = "damaged-index"
	ErrNoLock       Problem = "no-object-lock"
	ErrNoVersions   Problem = "no-versions"
	ErrExpires      Problem = "bucket-expires-objects"
	ErrClock        Problem = "clock-far-off"
	ErrReadOnly     Problem = "repository-read-only"
	ErrNotConfirmed Problem = "writer-not-confirmed"
	ErrNoBackup     Problem = "no-such-backup"
	ErrNewer        Problem = "newer-backup"
)

var problemTexts = map[Problem]struct {
	kind       fault.Kind
	text, hint string
}{
	ErrPassphrase: {fault.Invalid, "the passphrase does not open this repository",
		"type it as it is on the recovery sheet, with its hyphens"},
	ErrKey: {fault.Invalid, "the server does not accept the key",
		"for S3, check both parts of the key; for SFTP, add the public key to the user's authorized_keys"},
	ErrNoBucket: {fault.Invalid, "the server has no such bucket",
		"check the name and the region, or create the bucket at the provider"},
	ErrFull: {fault.Conflict, "the place of the repository is full",
		"give it more space or a higher quota; deleted backups free their space only after three to six weeks"},
	ErrNotThere: {fault.Conflict, "the repository is not there",
		"check the address, and that the disk is plugged in and mounted"},
	ErrNotEmpty: {fault.Conflict, "the place is not empty, and has no repository",
		"name an empty directory, or a new prefix in the bucket"},
	ErrExists: {fault.Conflict, "the place already has a repository",
		"give its passphrase from the recovery sheet, or name an empty place"},
	ErrUnreachable: {fault.Conflict, "the server of the repository cannot be reached",
		"check its name and port, the network, and that it runs"},
	ErrHangs: {fault.Conflict, "the place of the repository does not answer",
		"check the server or the disk, and the way to it"},
	ErrHostKey: {fault.Conflict, "the server does not have the key with the known fingerprint",
		"compare with ssh-keygen -l on the server, and accept a new fingerprint only if you know why it has changed"},
	ErrCertificate: {fault.Conflict, "the server's certificate is not trusted",
		"give its own certificate or that of its CA, and check this node's clock; write s3+http:// if it has no TLS"},
	ErrDenied: {fault.Conflict, "the place of the repository refuses access",
		"allow the user or the key to list, read, write and delete there"},
	ErrDamaged: {fault.Conflict, "a chunk in the repository is corrupt or missing",
		"check the repository's disk or server; the next backup stores the chunk again if the volume still has it"},
	ErrBadIndex: {fault.Conflict, "the index of the repository is corrupt, so nothing more is written there",
		"its backups can still be restored; check its disk or server, and add a new repository for new backups"},
	ErrNoLock: {fault.Invalid, "the place does not keep object locks",
		"use a bucket that was created with object lock, and a key that may set and read retention"},
	ErrNoVersions: {fault.Invalid, "the place keeps no earlier versions, so it cannot show the past",
		"only a bucket with object lock or versioning can do that"},
	ErrExpires: {fault.Conflict, "a lifecycle rule of the bucket would delete the backups",
		"let the rule expire only noncurrent versions; if it does so already, allow the key " +
			"s3:GetLifecycleConfiguration, so that pmsApp can see that"},
	ErrClock: {fault.Conflict, "the clocks of this node and of the repository's place are far apart",
		"set both clocks, best by NTP"},
	ErrReadOnly: {fault.Conflict, "the repository is open only for reading",
		"if this cluster is to write there, use pmsapp repository take-over"},
	ErrNotConfirmed: {fault.NoLeader, "this node could not confirm that it still leads, so it stopped writing",
		"the next leader goes on with the job"},
	ErrNoBackup: {fault.NotFound, "the repository has no such backup", "pmsapp backup list shows what it has"},
	ErrNewer:    {fault.Conflict, "a newer release of pmsApp has made this backup", "upgrade pmsApp"},
}

// Failure is an error with its Problem and the details that go with it.
type Failure struct {
	Problem Problem        // empty if the error is of no known kind
	Text    string         // the whole message
	Hint    string         // what to do, if the hint of the problem does not fit
	Ranges  []block.Extent // for ErrDamaged: what cannot be read of an image
	Chunks  []string       // for ErrDamaged: the ids of the chunks and lists, for Repair

	busy bool // the server has asked for fewer requests, so the error is not about this object
}

// Error implements error.
func (f *Failure) Error() string { return f.Text }

// Unwrap returns the problem, if there is one. If f.Hint is set, an error with that hint precedes the problem, so that
// package fault prefers it to the problem's default hint.
func (f *Failure) Unwrap() []error {
	switch {
	case f.Problem == "":
		return nil
	case f.Problem == canceled:
		return []error{context.Canceled}
	case f.Hint != "":
		return []error{fault.New(problemTexts[f.Problem].kind, f.Text, f.Hint), f.Problem}
	}
	return []error{f.Problem}
}

// canceled lets a Failure still match context.Canceled.
const canceled Problem = "canceled"

// FailureOf converts an error, and returns nil for nil.
func FailureOf(err error) *Failure {
	if err == nil {
		return nil
	}
	f := &Failure{Text: err.Error()}
	if inner, ok := errors.AsType[*Failure](err); ok {
		f.Hint, f.Ranges, f.Chunks = inner.Hint, inner.Ranges, inner.Chunks
	}
	if !errors.As(err, &f.Problem) && errors.Is(err, context.Canceled) {
		f.Problem = canceled
	}
	return f
}

// withDetail returns the problem as a Failure, with a detail appended to its text.
func (p Problem) withDetail(detail string) *Failure {
	return &Failure{Problem: p, Text: p.Error() + ": " + detail}
}

// withHint gives f a hint of its own, unless that is empty, and returns f.
func (f *Failure) withHint(hint string) *Failure {
	f.Hint = hint
	return f
}

// unexpectedResponse returns the error for a response of a backend that is of no known kind. It counts as a failure of
// the backend, so that backups wait for it and are not given up.
func unexpectedResponse(detail string) *Failure {
	return ErrDenied.withDetail(detail).withHint("look this answer up in the manual of the server or the file system")
}
