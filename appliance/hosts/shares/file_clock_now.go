package shares

import "time"

// Now returns the time for the time stamps of files: that on which the nodes agree (clustertime.Time.Date).
func (s *Shares) Now() time.Time { return s.cfg.Now() }
