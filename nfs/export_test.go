package nfs

// FindSlowly lets the search for a client's lock manager take as long as a whole grant. Otherwise a test could fail
// only because the machine is busy.
func FindSlowly(s *Server) { s.grants.find = grantTimeout }

// AwaitGrants waits until the server has tried the locks of all clients that wait. No call may be under way.
func AwaitGrants(s *Server) {
	// The race detector does not see that answers on a socket come after their calls have begun this work.
	s.grants.mu.Lock()
	work := &s.grants.work
	s.grants.mu.Unlock()
	work.Wait()
}
