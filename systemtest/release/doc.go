// Package release tests the program together with earlier releases. It opens the data that they have stored, nodes of
// two versions work together under load, each node can go back to the old program until the upgrade is finished, and
// the old command line works with new nodes.
package release

// First is the commit of the first release, 0.1.0.
const First = "0e05fcd"

// Newest is the commit of the newest release, 0.6.0. Its catalog has version 26.
const Newest = "afe6a038b"
