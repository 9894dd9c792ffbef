package api

import (
	"context"
	"crypto/sha256"
	"log/slog"
)

// ServerConfig has what a Server needs from the rest of the daemon.
type ServerConfig struct {
	Node     ServerNode
	Accounts ServerAccounts
	Bindings []Binding // the calls that the server answers
	Guards   []Guard   // they run before the handlers, for the steps of a site's file
	// AdminToken returns the SHA-256 digest of the admin token that is valid now.
	AdminToken func() [sha256.Size]byte
	// Waits returns an error while the node waits for an upgrade of its catalog. The server then forwards nothing, and
	// answers only the calls that need no leader. It may be nil.
	Waits func() error
	Log   *slog.Logger
}

// ServerNode is what a Server needs from its node for all calls: to route them, to order them, and to report them.
type ServerNode interface {
	// Leading reports whether this node leads, and so answers for the cluster.
	Leading() bool
	// MayChange returns an error if this node leads, but cannot commit a change to the catalog at present.
	MayChange() error
	// Forward passes a call on to the leader or, if the parameter `to` is not empty, to the node with that name, and
	// returns the answer. The error is ErrNoLeader if there is no leader, or if the connection was lost before the
	// answer came.
	Forward(ctx context.Context, to string, call Call) (Reply, error)
	// IsSelf reports whether name is the name of this node.
	IsSelf(name string) bool

	// CatchUp returns when this node's catalog contains all changes that were committed before the call. Together with
	// Spread it lets a call see what earlier calls have changed (package views). Both wait for a limited time.
	CatchUp(ctx context.Context)
	// Spread returns when all nodes that serve hosts have caught up with the catalog changes that this node knows.
	Spread(ctx context.Context)

	// Doubts returns the configuration warnings about all settings of the cluster.
	Doubts() []ConfigWarning
	// Volume and Trash tell the audit log the name and the kind of a volume.
	Volume(ctx context.Context, name string) (Volume, error)
	Trash(ctx context.Context) ([]Trashed, error)
}

// ServerAccounts tells a Server who calls and what each caller may do, and records what they have done.
type ServerAccounts interface {
	// Here returns the name of this node.
	Here() string
	// Access returns who a token belongs to, by the SHA-256 digest of the token, as the cluster knows it now. The
	// error is ErrToken if the token is not valid.
	Access(ctx context.Context, digest []byte) (Caller, error)
	// Rules returns what operators and plugins may not do in this cluster.
	Rules(ctx context.Context) (Rules, error)
	// MayReach returns an error unless all these hosts belong to the caller, who is a plugin.
	MayReach(ctx context.Context, r Reach) error

	// Record writes an audit entry to the event log. It does not wait until the entry is committed.
	Record(who Caller, did AuditEntry)
	// RecordNow writes an audit entry to the event log, and returns only when the log contains it. If nothing can be
	// recorded at present, it gives up after a moment.
	RecordNow(ctx context.Context, who Caller, did AuditEntry)
}
