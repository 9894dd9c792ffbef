package nfs

import "runtime"

// FindSlowly lets the search for a client's lock manager take as long as a whole grant. Otherwise a test could fail
// only because the machine is busy.
func FindSlowly(s *Server) { s.grants.find = grantTimeout }

// AwaitGrants waits until the server has tried the locks of all clients that wait.
func AwaitGrants(s *Server) {
	for busy := true; busy; runtime.Gosched() {
		s.grants.mu.Lock()
		busy = len(s.grants.running) > 0
		s.grants.mu.Unlock()
	}
}
