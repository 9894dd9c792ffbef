// Package release tests the program together with the newest release: nodes of both work together under load, each node
// can go back until the upgrade is finished, and either command line works with either node. It also takes a cluster of
// an older release across the catalog's floor. Package stored opens the data of all releases.
//
// The old programs are built once, and cached in ~/.cache/pmsapp/releases.
package release

// Newest is the commit of the newest release, 0.8.0. Its catalog has version 28.
const Newest = "c21df390d"

// BelowFloor is the commit of release 0.3.0, which does not know catalog.Floor. It is the first one with a standby.
const BelowFloor = "49c2e51c6"
