package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Limits of repositories.
const (
	MaxRepositories = 16
	maxBackupLock   = 3650
	maxCredential   = 32 << 10 // bytes of a key, or of certificates
)

var (
	// ErrNoRepository is returned for a repository that is not known.
	ErrNoRepository = fault.New(fault.NotFound, "no such repository", "pmsapp repository list shows them")
	// ErrRepositoryChanged is returned when a change was based on settings that are not the present ones.
	ErrRepositoryChanged = fault.New(fault.Conflict, "somebody else has changed the repository meanwhile",
		"look at it with pmsapp repository show, and repeat your change")
	// ErrNotWriter is returned when a command would cause a write to a repository that is read-only for this cluster.
	ErrNotWriter = fault.New(fault.Conflict, "this cluster only reads the repository",
		"pmsapp repository show says why, and what to do")
)

// Secrets has the credentials of a repository: its passphrase, and the key for its S3 or SFTP server.
type Secrets struct {
	Passphrase Secret `json:"Passphrase"`
	KeyID      Secret `json:"KeyID,omitempty"` // S3: the id of the access key
	Key        Secret `json:"Key,omitempty"`   // S3: the secret key. SFTP: the cluster's private key, in PEM
}

// AreMissing tells whether the secrets were left out of the backup from which the catalog was restored.
func (x Secrets) AreMissing() bool { return x.Passphrase == "" }

// RepositorySettings has the settings that admins choose for a repository.
type RepositorySettings struct {
	Name    string  `json:"Name"`
	Address string  `json:"Address"` // s3://..., sftp://..., or a directory. It has no secret
	Secrets Secrets `json:"Secrets"`
	CA      string  `json:"CA,omitempty"` // S3: the certificates that are trusted, in PEM; empty: those of the system
	// Fingerprint is the fingerprint of the SFTP server's host key.
	Fingerprint string `json:"Fingerprint,omitempty"`
	// Node is the name of the node on which jobs run; empty: they run on the leader. It is a name rather than an id, so
	// that a machine keeps its repositories when it rejoins with a new node id. The node may have been removed.
	Node      string `json:"Node,omitempty"`
	Removable bool   `json:"Removable,omitempty"` // the disk is often unplugged
	// LockDays is the retention period of the S3 object locks, in days; 0: no locks. The repository can be read as it
	// was at any time within that period.
	LockDays   int   `json:"LockDays,omitempty"`
	Limit      int64 `json:"Limit,omitempty"`      // bytes per second that are uploaded at most; 0: no limit
	VerifyData int   `json:"VerifyData,omitempty"` // the percentage of the data that checks download in a month
	Confirmed  bool  `json:"Confirmed,omitempty"`  // an admin has typed the passphrase from the recovery sheet
	// DownloadLimit is how many bytes a second checks and garbage collections download at most; 0: no limit.
	DownloadLimit int64 `json:"DownloadLimit,omitempty"`
}

// Repository is a place outside the cluster in which backups are kept. The catalog has no list of these backups: the
// repository is the source of truth. Slices and maps are never changed in place.
type Repository struct {
	ID ids.ID `json:"ID"`
	RepositorySettings
	// Unique is the id that kopia has given the repository. If the repository at Address has another id, nothing is
	// written to it.
	Unique   string    `json:"Unique"`
	ReadOnly bool      `json:"ReadOnly,omitempty"` // it existed when it was added, and no admin has taken it over
	AsOf     time.Time `json:"AsOf,omitzero"`      // if set, the bucket is read as of this time, and never written to
	Added    time.Time `json:"Added"`
	Changed  uint64    `json:"Changed"` // the log index of the last change of the settings

	RestoreMode RestoreMode  `json:"RestoreMode,omitempty"` // empty until an admin has chosen
	SiteRestore *SiteRestore `json:"SiteRestore,omitempty"`

	Writer   WriterState      `json:"Writer,omitzero"`
	Upkeep   RepositoryUpkeep `json:"Upkeep,omitzero"`
	Usage    RepositoryUsage  `json:"Usage,omitzero"`
	Failures []JobFailure     `json:"Failures,omitempty"` // at most one for each kind of job, the newest last

	Runs []BackupRun `json:"Runs,omitempty"` // the runs that are not complete, the oldest first
	// Wanted is the queue of pending backups, the oldest first. A backup stays in it until it has passed its check.
	Wanted    []WantedBackup `json:"Wanted,omitempty"`
	Deletions []BackupID     `json:"Deletions,omitempty"` // the backups that are to be deleted
	Check     *WantedCheck   `json:"Check,omitempty"`     // the check that a person has asked for

	Ended        []BackupRun               `json:"Ended,omitempty"` // the newest runs that have ended in any way
	LastRun      CompleteRun               `json:"LastRun,omitzero"`
	Last         map[ids.Volume]LastBackup `json:"Last,omitempty"`  // also of volumes in the trash
	CorruptMarks []CorruptMark             `json:"Marks,omitempty"` // the backups and runs that have failed a check
}

type (
	// AddRepository adds a repository. If a repository with this id exists already, the command succeeds and changes
	// nothing.
	AddRepository struct {
		ID       ids.ID             `json:"ID"`
		Settings RepositorySettings `json:"Settings"`
		Unique   string             `json:"Unique"`
		ReadOnly bool               `json:"ReadOnly,omitempty"`
		AsOf     time.Time          `json:"AsOf,omitzero"`
	}
	// SetRepository replaces the settings of a repository. Jobs that have failed are tried again at once.
	SetRepository struct {
		Repository ids.ID             `json:"Repository"`
		Settings   RepositorySettings `json:"Settings"`
		Seen       uint64             `json:"Seen"` // Repository.Changed, as the proposer knows it
	}
	// RemoveRepository makes the cluster forget a repository, and deletes the snapshots that it kept for backups there.
	// It is refused while a schedule or a restore uses the repository. It succeeds if there is no such repository.
	RemoveRepository struct {
		Repository ids.ID `json:"Repository"`
	}
)

// backupsMinVersion returns BackupsSince if a command whose kind predates backups uses a field that was added for them,
// and otherwise 0.
func backupsMinVersion(b Body) int {
	var isAbout bool
	switch b := b.(type) {
	case PutSchedule:
		isAbout = !b.Schedule.BackupTo.IsZero()
	case TakeSnapshot:
		isAbout = !b.BackupTo.IsZero()
	case CreateVolume:
		isAbout = b.Volume.Restoring != nil
	case AdoptVolume:
		isAbout = b.Volume.Restoring != nil
	}
	if isAbout {
		return BackupsSince
	}
	return firstVersion
}

// RepositoryNamed returns the repository with this name, or ErrNoRepository.
func (s *State) RepositoryNamed(name string) (Repository, error) {
	for _, r := range s.Repositories {
		if r.Name == name {
			return r, nil
		}
	}
	return Repository{}, fmt.Errorf("%.100s: %w", name, ErrNoRepository)
}

// RepositoriesByName returns the repositories in the order of their names.
func (s *State) RepositoriesByName() []Repository {
	return slices.SortedFunc(maps.Values(s.Repositories), func(a, b Repository) int {
		return cmp.Compare(a.Name, b.Name)
	})
}

// Validate tells what is wrong with the settings. It does not parse the address or the keys.
func (x *RepositorySettings) Validate() error {
	switch {
	case CheckSnapshotName(x.Name) != nil || len(x.Name) > maxScheduleName:
		return invalidIn("name", "a repository's name has 1 to %d letters (A to Z), digits, and _ - . : "+
			"but it is %.64q", maxScheduleName, x.Name)
	case x.Address == "" || len(x.Address) > MaxText:
		return invalidIn("address", "a repository's address has 1 to %d bytes", MaxText)
	case x.Secrets.Passphrase == "" || len(x.Secrets.Passphrase) > MaxText:
		return invalidIn("passphrase", "a passphrase has 1 to %d bytes", MaxText)
	case max(len(x.Secrets.KeyID), len(x.Secrets.Key), len(x.CA), len(x.Fingerprint)) > maxCredential:
		return invalid("a key or a certificate has at most %d bytes", maxCredential)
	case x.LockDays < 0 || x.LockDays > maxBackupLock:
		return invalidIn("lock_days", "backups can be locked for 0 to %d days, not %d", maxBackupLock, x.LockDays)
	case x.Limit < 0:
		return invalidIn("limit", "the limit cannot be negative")
	case x.DownloadLimit < 0:
		return invalidIn("download_limit", "the limit cannot be negative")
	case x.VerifyData < 0 || x.VerifyData > 100:
		return invalidIn("verify_data", "0 to 100 %% of the data can be verified in a month, not %d", x.VerifyData)
	}
	return nil
}

// checkRepositorySettings returns an error if the repository r cannot have these settings.
func (s *State) checkRepositorySettings(r Repository, x RepositorySettings) error {
	if err := x.Validate(); err != nil {
		return err
	}
	for _, o := range s.Repositories {
		if o.ID != r.ID && strings.EqualFold(o.Name, x.Name) {
			return fmt.Errorf("a repository named %s: %w", x.Name, ErrNameTaken)
		}
	}
	if x.Node == "" || x.Node == r.Node {
		return nil
	}
	switch n, ok := s.RepositoryNode(x); {
	case !ok:
		return fault.In("node", fmt.Errorf("%.100s: %w", x.Node, ErrNoNode))
	case n.Witness:
		return invalidIn("node", "%s is a witness, and backups need a storage node", n.Name)
	}
	return nil
}

// RepositoryNode returns the node on which a repository's jobs run (x.Node), or false if no node has that name.
func (s *State) RepositoryNode(x RepositorySettings) (Node, bool) {
	for _, n := range s.Nodes {
		if n.Name == x.Node {
			return n, true
		}
	}
	return Node{}, false
}

// renameRepositoryNode updates RepositorySettings.Node in all repositories when a node is renamed.
func (s *State) renameRepositoryNode(from, to string) {
	for _, r := range s.Repositories {
		if from != "" && from != to && r.Node == from {
			r.Node = to
			s.setRepository(r)
		}
	}
}

func (b AddRepository) apply(s *State, c Command) (Result, error) {
	if _, ok := s.Repositories[b.ID]; ok {
		return Result{}, nil
	}
	r := Repository{ID: b.ID, Unique: b.Unique, ReadOnly: b.ReadOnly || !b.AsOf.IsZero(), AsOf: b.AsOf,
		Added: c.Time, Changed: s.Index, RestoreMode: s.restoreModeOf(b.Unique)}
	if err := s.checkRepositorySettings(r, b.Settings); err != nil {
		return Result{}, err
	}
	switch {
	case b.ID.IsZero() || b.Unique == "" || len(b.Unique) > MaxText:
		return Result{}, invalid("repository %s has no id", b.Settings.Name)
	case len(s.Repositories) >= MaxRepositories:
		return Result{}, fmt.Errorf("%w repositories: at most %d are allowed", ErrLimit, MaxRepositories)
	}
	for _, o := range s.RepositoriesByName() {
		if o.Unique == r.Unique && o.AsOf.IsZero() && r.AsOf.IsZero() {
			return Result{}, fault.In("address", fault.Because(ErrInUse,
				"the cluster has this repository already, under the name %s", o.Name))
		}
	}
	r.RepositorySettings = b.Settings
	s.setRepository(r)
	return Result{}, nil
}

func (b SetRepository) apply(s *State, c Command) (Result, error) {
	return s.changeRepository(b.Repository, func(r *Repository) error {
		if r.Changed != b.Seen {
			return ErrRepositoryChanged
		}
		if err := s.checkRepositorySettings(*r, b.Settings); err != nil {
			return err
		}
		if b.Settings.LockDays > r.LockDays {
			r.Upkeep.Locked = time.Time{} // so the existing object locks are extended at once
		}
		s.emitSettingsChanged(r, b.Settings, c.Time)
		r.RepositorySettings, r.Changed = b.Settings, s.Index
		r.endBackoffs()
		return nil
	})
}

func (b RemoveRepository) apply(s *State, c Command) (Result, error) {
	r, ok := s.Repositories[b.Repository]
	if !ok {
		return Result{}, nil
	}
	for _, x := range s.SchedulesByName() {
		if x.SendsTo(r.ID) {
			return Result{}, fault.Because(ErrInUse, "schedule %s sends its backups to %s: delete or change it first",
				x.Name, r.Name)
		}
	}
	for _, v := range s.AllVolumes() {
		if v.Restoring != nil && v.Restoring.Repository == r.ID {
			return Result{}, fault.Because(ErrInUse, "%s is being restored from %s: wait, or delete that volume",
				v.Name, r.Name)
		}
	}
	s.emitRepositoryEvent(event.RepositoryChanged, &r, ids.Volume{}, c.Time, map[string]any{"case": event.Ended})
	s.Repositories = maps.Clone(s.Repositories)
	if delete(s.Repositories, r.ID); len(s.Repositories) == 0 {
		s.Repositories = nil
	}
	for v := range s.Snapshots {
		s.dropUnneededSnapshots(r.ID, v, c.Time)
	}
	return Result{}, nil
}

func (s *State) setRepository(r Repository) {
	all := map[ids.ID]Repository{}
	maps.Copy(all, s.Repositories)
	all[r.ID] = r
	s.Repositories = all
}

// changeRepository calls the function change on a copy of a repository, and stores the result. The copy is shallow, so
// that function must replace slices and maps instead of writing to them.
func (s *State) changeRepository(id ids.ID, change func(*Repository) error) (Result, error) {
	r, ok := s.Repositories[id]
	if !ok {
		return Result{}, ErrNoRepository
	}
	if err := change(&r); err != nil {
		return Result{}, err
	}
	r.dropEmptyRuns()
	s.setRepository(r)
	return Result{}, nil
}

// RepositoryJob is embedded in the commands with which a leader reports on a job in a repository. Such a command is
// refused unless Epoch is the current epoch.
type RepositoryJob struct {
	Epoch      uint64 `json:"Epoch"`
	Repository ids.ID `json:"Repository"`
}

// applyJobReport applies a leader's report on a job: it checks that the report's epoch is current, and then lets the
// function change modify the repository.
func (s *State) applyJobReport(j RepositoryJob, change func(*Repository) error) (Result, error) {
	if err := s.checkEpoch(j.Epoch); err != nil {
		return Result{}, err
	}
	return s.changeRepository(j.Repository, change)
}

// afterCatalogRestore returns the repository for a catalog that is restored from a backup. It drops the work that was
// pending at the time of the backup, because that work may have been done or cancelled since. The writer tokens in the
// repository belong to another lineage, so the repository is read-only for the restored cluster.
func (r Repository) afterCatalogRestore() Repository {
	r.Runs, r.Wanted, r.Deletions, r.Check, r.Failures = nil, nil, nil, nil, nil
	r.SiteRestore = nil
	r.Writer.TakingOver, r.Upkeep.PruneDue, r.Upkeep.CheckDue = false, false, true
	return r
}

// without returns a copy of a list without the elements for which the function gone returns true. An empty result is
// nil.
func without[T any](list []T, gone func(T) bool) []T {
	if list = slices.DeleteFunc(slices.Clone(list), gone); len(list) == 0 {
		return nil
	}
	return list
}
