// Package change is the way from an admin's call to the catalog. "The life of a call" in docs/dev/ARCHITECTURE.md
// follows a call through these packages:
//
//	requests    has a call judged, and commits its command once, however often the call is repeated
//	harms       finds out what a change takes away from hosts and pools, and what a site's file would bring back
//	memcluster  is a cluster in memory, for the tests of a subject's calls
package change
