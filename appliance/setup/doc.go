// Package setup turns a machine into a node, through a web page or through the same HTTP calls from a script. It
// listens where the node will have its API. Callers need the claim code, which the machine shows on its console and in
// its log (docs/adr/claim-code.md).
//
//	run.go         runs the server until the machine is a node
//	claim_code.go       makes the claim code, and checks what callers send
//	console.go     shows the code
//	machine.go     what users can choose from: addresses, and the disks that disks.go finds
//	plan.go        checks what users chose (package check), and makes a configuration, which config_file.go writes
//	disks_create.go      makes a logical volume for a pool (package lvm)
//	disks_join.go  joins disks into one pool (package joined)
//	hypervisor.go  what is different on a hypervisor: the read cache, and the command for Proxmox
//	node_reinstalled.go what a machine that was reinstalled takes over into its configuration
//	server.go      the calls
//	without_page.go        the same planner, checks and steps for init, join and package clustersetup
//	node_install.go        the steps from a plan to a node
//
// Package clustersetup sets up all machines of a cluster from one of them.
//
// The node itself is made by package bootstrap, as on the command line, but in a staging directory. Its
// identity moves to the state directory as the last step. Until then the machine belongs to no cluster, and the user
// can begin again; the page then shows what was chosen before.
package setup
