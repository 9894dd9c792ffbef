package csi

import "sync"

// addressState is the node's address, shared between the calls of the node service and its monitor.
type addressState struct {
	mu         sync.Mutex // guards all fields
	address    string     // the address in the node's id
	isGuess    bool       // the address is only that of the node itself, and the cluster may see another one
	isReported bool       // the orchestrator has asked for the id since it got this address
	portal     string     // where the node has last tried to log in; empty: it has not tried
}

// reportAddress returns the address for the orchestrator. The result ok is false while the address is only a guess
// (isGuess): the node's local address, which no portal has confirmed.
func (r *addressState) reportAddress() (address string, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isReported = !r.isGuess
	return r.address, r.isReported
}

// setGuess sets whether the address is unconfirmed. While it is, NodeGetInfo does not report the node's id.
func (r *addressState) setGuess(is bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isGuess = is
}

// wasReported reports whether the orchestrator knows the present address.
func (r *addressState) wasReported() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.isReported
}

// setAddress sets the address that the cluster sees, and returns the former one.
func (r *addressState) setAddress(address string) (former string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	former, r.address, r.isGuess = r.address, address, false
	r.isReported = r.isReported && former == address
	return former
}

// recordLogin records the portal of an iSCSI login attempt for the monitor.
func (r *addressState) recordLogin(portal string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.portal = portal
}

// lastLogin returns the portal of the last login.
func (r *addressState) lastLogin() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.portal
}
