// Package base has what every subject of a node gets. It has the background loop itself (loop.go; DESIGN.md says why a
// panic in one harms no guest), and these packages:
//
//	calls         calls several nodes at once, and repeats a catalog command until its outcome is known
//	views         makes a command see what the commands before it have done
//	clustertime   owns the time: the date on which the nodes agree, its jumps, and the running time
//	events        records what happens in the event log
//	repeats       counts what happens again and again, for the event log and the audit log
//	subject       collects the REST calls, RPC handlers, loops and tasks of the subjects
//	task          is the form in which a subject describes its long work
//	looptest      runs loops in tests
//	catalogcache  keeps the part of the catalog on disk that a node needs before it has a leader
package base
