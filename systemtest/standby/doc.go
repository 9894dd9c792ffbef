// Package standby tests a pair of sites with real daemons, by the commands of admins. Each machine has a network
// namespace, and each site is behind a router with the kernel's NAT. The test is the line between the routers, and is
// the admin and the host at both sites. It needs root.
package standby
