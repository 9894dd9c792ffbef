// Package clustersetup sets up all machines of a cluster from one place, as `pmsapp setup --nodes`. DESIGN.md says why
// the command can be repeated after any failure.
//
//	options.go        what the admin has asked for
//	ssh.go            the command that reaches a machine
//	session.go        the connection to a machine; session.sh begins it there
//	plan.go           looks at all machines, and makes one plan
//	run.go            carries the plan out
//	agent.go          the steps, as they run on each machine
//	agent_cluster.go  the steps that call the cluster
//	agent_proxmox.go  the plugin's token and the storage
package clustersetup
