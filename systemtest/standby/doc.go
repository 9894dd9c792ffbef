// Package standby tests a pair of sites with real daemons, by the commands of admins. Each machine has a network
// namespace, and each site is behind a router with the kernel's NAT. The test is the line between the routers, and is
// the admin and the host at both sites. It needs root.
//
// TestStory takes five minutes, because it waits for real intervals. TestFailbackGivesTheSiteBackAsItIs runs random
// commands between a failover and a failback. A new call of the API has to join its list, or get a reason there.
package standby
