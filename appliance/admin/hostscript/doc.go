// Package hostscript writes the script that sets a host up for a LUN or a share. The command line and the web
// interface both get it from here, by REST. docs/adr/host-scripts.md has the rules that every script keeps.
//
// A script is a header of variables, followed by fixed text from the folder parts. Only the header depends on the
// cluster, so names are quoted in one place (script_text.go), and the parts are ordinary files that linters check.
// kinds.go says which parts each kind of host gets, and what it cannot use. DESIGN.md explains the file server.
//
// The tests run each script twice against stand-ins of the host's commands, which are in testdata. These show that a
// script does what we intend, and not that the real host accepts it.
package hostscript
