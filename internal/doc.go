// Package internal has no code. Its folders are the packages that several parts of the product need. This is their map.
//
// The replicated state of the cluster, and what it is made of:
//
//	catalog      the state that Raft replicates, and the commands that change it
//	event        the kinds of events, with their texts and levels
//	filetree     the inodes, directories and extents of a share
//	ids          the identities of clusters, nodes, pools and volumes
//	outcome      the outcomes of COMPARE AND WRITE, which survive a failover
//	rangelock    the byte-range locks of a file
//	reservation  the SCSI reservations of a logical unit
//
// Rules that decide without any I/O:
//
//	erasure    whether a replica, a snapshot or a volume may be erased, and what only one place has
//	grants     who may use a volume, and how that differs between two states of the catalog
//	lineage    which of two clusters with a common past keeps serving
//	origin     whether a connection comes from an allowed address
//	poolspace  when a pool counts as almost full
//	schedule   when snapshots are due, and which ones are kept
//	twonodes   when one of two nodes becomes the only voter
//	whatif     what happens if an admin does something now; rehearsal in it marks a call that must change nothing
//
// Protocols, as far as servers and clients share them:
//
//	iscsi      PDUs, digests, login negotiation and CHAP
//	iscsitls   an iSCSI session over TLS
//	nfs3       the types and codes of NFS version 3
//	nfsclient  an NFS client, for the demo and for tests
//	sunrpc     the messages of ONC RPC
//	xdr        the encoding of these messages
//
// The path of I/O:
//
//	aio         Linux's asynchronous disk I/O
//	block       requests to a volume, their buffers, extents, the test for zeros, and the writer of long copies;
//	            writemerge in it decides how long a write waits for adjacent ones
//	iocount     latency histograms
//	ioloop      the event loop that carries a short request from its socket to the disk and back
//	iotrace     the times at which a sample of requests reaches each stage
//	sendbuffer  the order of responses, and a short queue in the socket, while volumes share a full link
//	sparse      the data in a disk image, and a checksum that ignores its holes
//
// Other people's disks:
//
//	diskprobe      what the source of an import is, and what speaks against it
//	disksignature  the magic numbers of file systems and volume managers
//
// Files, secrets and the process:
//
//	accept       the accept loop of a listener
//	await        waits that end with their context, and tickers with a common phase
//	container    whether the program runs in its container image
//	exclusive    locks on files, devices and ports that only one process may have
//	gcstall      holds heartbeats back while the garbage collector is stalled
//	httplimit    an HTTPS server that bounds its connections and memory
//	joinedpath   the paths of pools that span several disks
//	mounttable   the kernel's table of mounts
//	owner        finds files that belong to another user
//	ownfile      replaces a file atomically, and opens the daemon's files safely for root
//	panicguard   keeps a panic within its call or loop
//	private      URLs and names of files that messages must not show
//	realpath     where a directory really is, behind links and bind mounts
//	recoverykey  the secret that opens all disks of an encrypted cluster
//	version      the version of the program
//
// Text from and for people:
//
//	fault     errors with a kind, a reason and a hint
//	humanize  lists and sizes in words
//	input     the parsers of durations, sizes, addresses, initiator names and URLs that people type
//	textfile  reads files in the forms in which editors and shells save them; servertrust in it applies a CA's file
//
// For tests and the build only:
//
//	docgen    generates the reference pages of the manual
//	lint      tests about the code itself
//	optin     keeps system tests out of a plain go test
//	porttest  reserves TCP ports
//	seed      repeatable randomness
//	sim       simulated processes, networks and disks
//	tools     the versions of the linters, in a module of their own
//	vnet      a network in virtual time
package internal
