// Package filetree has the file tree of a share in the form in which the catalog stores it: inodes, directories,
// extents (which bytes of the volume belong to a file), the use of the volume's space, and the recorded replies (a
// duplicate request cache) that make retransmitted NFS calls idempotent.
//
// A Tree is never changed after it was returned. Apply returns the next one. Two trees share all parts that are
// equal. So a catalog command takes O(log n) time in the number of files, and readers need no lock. The package uses no
// clock (commands contain the time), no random numbers, and no I/O except for reading and saving trees. Apply has the
// same result on every node.
//
// Package nfs/share proposes the commands, and decides when data is made durable and when space is zeroed. DESIGN.md
// argues why this is correct.
package filetree
