// Package hosts has no code of its own. The packages below it have all that hosts connect to:
//
//	targets         offers LUNs to hosts, and this node's replicas to other nodes
//	exports         converts what the catalog exports into the types of targets
//	shares          opens the NFS shares that this node serves
//	ports           opens the sockets of a node's servers
//	vip             holds a floating address on this machine, and notifies clients when it has moved; its package
//	                vipclients tells the other nodes who is connected to the virtual address
//	virtualaddress  holds the virtual address on the leader, and changes it
//	homeaddress     decides which node has each home address, and holds it there
//	locality        decides from the addresses of its sessions which node is to serve a volume
//	singlepath      moves a volume back to the leader when a host has no path to its server; its package
//	                hostpaths works out by which paths hosts really reach their volumes
//	reservations    tells admins who has reserved a volume, and which paths of hosts that refuses
//	leaderaffinity  moves the leadership to the node that is co-located with the busiest host
//	serving         connects open mirrors with the targets, and keeps SCSI reservations in the catalog
//	ownaddress      chooses the addresses that a node advertises, and notices when they change
package hosts
