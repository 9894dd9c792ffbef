// Package packages tests the Debian package in a fresh Debian system with its own systemd. It installs the package,
// uses a node's main features, upgrades from the previous release and goes back, and removes and purges the package.
// It also tests the order in which a Proxmox host starts and stops its node, its appliance and its guests.
//
// The package must also build reproducibly. Proxmox' units and commands are stand-ins. The Debian system is built once,
// and kept in the user's cache directory. The tests need root.
package packages
