package target

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/pmsapp/pmsapp/internal/iscsi"
)

// Nexus is the target's side of an I_T nexus, which in iSCSI is a session (RFC 7143 section 2.1). It executes the
// tasks of that session. The Provider makes one for each session.
//
// All methods except End are called by one goroutine at a time and must not block. Accept is called in the order of
// the commands (CmdSN). Each accepted task is later either executed or cancelled; that happens in any order, as their
// data arrives. A task that the nexus has postponed (TaskNeeds.Postpone, Task.Retry) does not count as accepted. Accept
// is called for it again whenever the initiator has answered a ping.
type Nexus interface {
	// Accept looks at a command that has just arrived, before its data, and returns how much data and memory it
	// needs.
	Accept(t *Task) TaskNeeds
	// Execute starts a task. The nexus calls t.Done when the task has ended.
	Execute(t *Task)
	// Cancel says that an accepted task will not be executed: it was aborted, or refused because of its data.
	Cancel(t *Task)
	// Manage does the SCSI part of a task management function: it checks that the function is valid, and establishes
	// unit attentions. If it returns FunctionComplete, the connection layer stops the affected tasks before it answers
	// the function.
	//
	// AbortTask, AbortTaskSet and ClearTaskSet affect tasks of this session. The resets affect the tasks of all
	// sessions of the Server that are addressed to one of the returned units (as the method Unit identifies them). So
	// does ClearTaskSet, if sessions share the task set. An affected task that is not executing yet is cancelled. For
	// one that is executing, the nexus's response is discarded. Other initiators get TASK ABORTED for their tasks
	// (TAS=1).
	//
	// So the initiator may get the response while an aborted write is still in flight. By returning FunctionComplete
	// the nexus promises that such writes keep their ranges locked, as invariant 4 (dead writes stay dead) demands. A
	// nexus that cannot promise this must refuse the function.
	//
	// The result `then`, if not nil, is a continuation that may take a while. After FunctionComplete the connection
	// layer calls it without holding a lock, once the tasks are stopped. The continuation must call done exactly once,
	// from any goroutine, with the response for the initiator. If the session has ended by then, no response is sent.
	Manage(m Management) (r Response, units []any, then func(done func(Response)))
	// Unit returns a comparable value that identifies the logical unit behind a LUN, nil if there is none.
	Unit(l LUN) any
	// End says that the session is over, and why. No method is called after it. It returns when invariant 4 (dead
	// writes stay dead) holds for each executed task: the task has finished, or can no longer reach a medium, or keeps
	// its range locked. Only a nexus that serves a host, and not another node, may rely on the range lock. The tasks
	// may still call Done later; their responses are not sent.
	End(cause error)
}

// Function is a task management function as RFC 7143 section 11.5.1 codes it.
type Function uint8

const (
	AbortTask Function = iota + 1
	AbortTaskSet
	ClearACA
	ClearTaskSet
	LogicalUnitReset
	TargetWarmReset
	TargetColdReset
	TaskReassign
)

// Management is a task management request.
type Management struct {
	Function Function
	LUN      LUN
	Tag      uint32 // of the task, for AbortTask
}

// Response is the response to a task management request as RFC 7143 section 11.6.1 codes it.
type Response uint8

const (
	FunctionComplete      Response = 0
	TaskDoesNotExist      Response = 1
	LUNDoesNotExist       Response = 2
	TaskStillAllegiant    Response = 3
	ReassignNotSupported  Response = 4
	FunctionNotSupported  Response = 5
	FunctionNotAuthorized Response = 6
	FunctionRejected      Response = 255
)

// Login is what is known of an initiator that logs in: the names that it has sent, and its addresses.
type Login struct {
	Discovery bool
	Initiator string // iSCSI name
	Alias     string
	Target    string // iSCSI name; empty for discovery
	ISID      iscsi.ISID
	Portal    netip.AddrPort // the address that the initiator connected to
	Group     uint16         // the target portal group tag of that address
	Remote    netip.AddrPort
	// RequiresCHAP says that the initiator does not log in without authentication.
	RequiresCHAP bool
	// ExpStatSN is the value in the first request of the login. When Linux logs in again to recover a session, it
	// continues the StatSN numbering of the former connection (see ContinuesSession).
	ExpStatSN uint32
	// Vendor has the login's X- keys in the order in which they came. It is empty when Credentials is called.
	Vendor []iscsi.Pair
	// Drop terminates the session that this login opens, with the given cause. It does not wait until the session has
	// ended. It may be called at any time after Open was called. It is nil in calls of Credentials and Discover.
	Drop func(cause error)
	// Stop aborts the matching tasks of this login's session on behalf of another nexus, and returns their number. Each
	// is answered with TASK ABORTED. When Stop returns, their writes in flight keep their ranges locked, as
	// Nexus.Manage promises. Stop must not be called within a method of a nexus, because two nexuses that stop each
	// other's tasks would deadlock. It is nil in calls of Credentials and Discover.
	Stop func(match func(*Task) bool) int
	// Ping sends the initiator a NOP-In that it has to answer, and returns a number for TaskNeeds.Ping. When the
	// initiator answers, the session's postponed tasks are passed to Accept again. Ping does not block, and may be
	// called within a method of a nexus. It is nil in calls of Credentials and Discover.
	Ping func() uint32
	// IsLinkFull reports whether the link to the initiator is slow, and has lately made the data of responses wait. It
	// is always false unless the session is OpenResult.Trusted. It is nil in calls of Credentials and Discover.
	IsLinkFull func() bool
	// User is the CHAP name with which the initiator has authenticated itself; it is empty without authentication.
	User string
	// IsMutual says that the initiator has made the target prove its identity, too.
	IsMutual bool
	// Account returns the credentials against which the login was checked. It is a function so that printing a Login
	// shows no secret. It is nil in calls of Credentials.
	Account func() iscsi.Account
	// Certified is the common name in the initiator's certificate; it is empty if the connection does not use TLS.
	Certified string
	// Relay is the common name in the certificate of the node that relays the connection; it is empty if none does.
	// Portal, Group and Remote are then those of the initiator's connection with that node.
	Relay string
}

// OpenResult is what the Provider returns for a login that it accepts.
type OpenResult struct {
	Nexus Nexus
	// Keys are sent with the last login response.
	Keys []iscsi.Pair
	// Digests demands CRC32C digests for headers and data: the login is refused if the initiator has not agreed to
	// both.
	Digests bool
	// Trusted exempts the session from the limit on the memory of all sessions (Limits.Memory). It is for other
	// nodes, which do their own flow control.
	// It also lets short responses overtake long ones, so the Nexus must refuse task management.
	Trusted bool
	// Floating means that the login has come to a floating address. The initiator may have abandoned an older session
	// for this one. So before the login is answered, a ping (NOP-In) is sent on every other session that the same
	// target has at a floating address. Those sessions execute no modifying command until their initiators have
	// answered the ping (DESIGN.md, "Relays").
	Floating bool
}

// Discovered is a target in the response to SendTargets.
type Discovered struct {
	Name    string
	Portals []Portal
}

// Portal is an address of a target. Portals of different nodes are in different groups.
type Portal struct {
	Addr  netip.AddrPort
	Group uint16
}

// Provider is the interface by which the connection layer has logins authorised, and gets their nexuses. Its methods
// are called by many goroutines at once. Credentials and Open may block for a while; Discover must return soon.
type Provider interface {
	// Credentials returns how the initiator must authenticate itself; the zero Auth demands no authentication. It
	// returns a *Refusal if there is no such target or the initiator may not use it.
	Credentials(l Login) (iscsi.Auth, error)
	// Open accepts a login to a target, or returns a *Refusal. Any other error is sent as a target error. Before Open
	// is called, an earlier session of the same initiator port with the same target has ended (invariant 4, dead
	// writes stay dead). The Server calls Nexus.End for every nexus that Open returns.
	Open(l Login) (OpenResult, error)
	// Discover returns the targets that the initiator may see.
	Discover(l Login) []Discovered
}

// Refusal says why a login is refused, with the status (RFC 7143 section 11.13.5) and the keys of the response.
type Refusal struct {
	Status iscsi.LoginStatus
	Why    string
	Keys   []iscsi.Pair
	// Temporary means that the same login may succeed in a while. The connection is then closed without a response.
	// After a response with the status "service unavailable", ESXi would give the target up for good, whereas every
	// initiator retries after its connection was closed.
	Temporary bool
	// RetrySoon may be set with Temporary. It means that the cause of the refusal usually goes away within a fraction
	// of a second, so the Provider is asked again at shorter intervals.
	RetrySoon bool
	// NeedsNewLogin may be set with Temporary. It means that asking the Provider again cannot help, and only a new
	// login can succeed. So the connection is closed at once.
	NeedsNewLogin bool
	// Quiet means that the initiator expects the refusal, so it is logged only at debug level.
	Quiet bool
}

func (r *Refusal) Error() string {
	return fmt.Sprintf("login refused: %s: %s", r.Status, r.Why)
}

// Common refusals, for Providers.
var (
	ErrNoTarget    = &Refusal{Status: iscsi.LoginNotFound, Why: "no such target"}
	ErrForbidden   = &Refusal{Status: iscsi.LoginForbidden, Why: "the initiator may not use this target"}
	ErrUnavailable = &Refusal{Status: iscsi.LoginUnavailable, Why: "the service is not available at present",
		Temporary: true}
)

// Causes for which a session ends, besides errors of its connection.
var (
	// ErrReinstated is the cause when the same initiator port has logged in again.
	ErrReinstated = errors.New("target: the session was reinstated")
	// ErrLogout is the cause when the initiator logged out.
	ErrLogout = errors.New("target: the initiator logged out")
	// ErrShutdown is the cause when the server was shut down.
	ErrShutdown = errors.New("target: the server was shut down")
	// ErrProtocol is the cause when the initiator broke the protocol.
	ErrProtocol = errors.New("target: protocol error")
	// ErrStalled is the cause when the initiator did not read what was sent to it, or did not send the data that R2Ts
	// asked for.
	ErrStalled = errors.New("target: the initiator takes no answers, or sends no data")
	// ErrIdle is the cause when the initiator left a NOP-In unanswered.
	ErrIdle = errors.New("target: the initiator does not answer")
	// ErrMoved is wrapped by the cause when another node serves the volume now, or soon will. The initiator can log in
	// there and continue.
	ErrMoved = errors.New("target: another node serves the volume now")
	// ErrRerouted wraps ErrMoved: another node serves the volume now. With this cause the initiator may log in again at
	// once, because the floating address that it uses stays on this node.
	ErrRerouted = fmt.Errorf("%w, by way of the same address", ErrMoved)
	// ErrBacklogFull is the cause when there was no memory for the data of a command that has to wait. The initiator's
	// next session is denied unsolicited data, and has to wait for R2Ts.
	ErrBacklogFull = errors.New("target: too many writes wait, so the host has to log in again and send less at once")
	// ErrWaitedTooLong is the cause when all logical units of the session have been stalled for so long that the
	// initiator has begun to abort its commands.
	ErrWaitedTooLong = errors.New("target: the volume has waited for longer than the host lets a command take")
	// ErrReset is the cause when a TARGET COLD RESET ended the session.
	ErrReset = errors.New("target: the target was reset")
)

// maxEarlyResponses is an upper bound for the number of responses, redirections included, that a Linux initiator
// receives in a new session before it scans for disks. If a login has a higher ExpStatSN, the initiator may already
// have found a disk (Login.ContinuesSession).
const maxEarlyResponses = 16

// ContinuesSession reports whether the login is a session recovery of a Linux initiator that may already have found a
// disk in that session. A recovery is recognised by an ExpStatSN that continues from the former connection.
func (l Login) ContinuesSession() bool { return l.isLinux() && l.ExpStatSN > maxEarlyResponses }

// BeginsSession reports whether the login is known to be no session recovery. That can be told only of Linux.
func (l Login) BeginsSession() bool { return l.isLinux() && !l.ContinuesSession() }

func (l Login) isLinux() bool { return [3]byte(l.ISID[:3]) == [3]byte{0x00, 0x02, 0x3d} }
