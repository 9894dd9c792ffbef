package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// This file shows which node serves a volume.

// printServer prints a volume's serving node, after a command has changed that setting.
func printServer(w io.Writer, v api.Volume) {
	switch {
	case v.ServerReason != "": // the chosen node does not serve yet; v.Hint below says when it will
	case v.Follows != "":
		fmt.Fprintf(w, "%s serves %s, on the machine of its hosts.\n", v.Follows, v.Name)
	case v.Server == "":
		fmt.Fprintf(w, "The leader serves %s.\n", v.Name)
	default:
		fmt.Fprintf(w, "%s serves %s.\n", v.Server, v.Name)
	}
	if v.Hint != "" {
		fmt.Fprintln(w, v.Hint)
	}
}

// describeServer says which node serves a volume. If an admin has chosen a different node, it also says why the chosen
// node is not serving.
func describeServer(v api.Volume) string {
	switch {
	case v.Follows != "" && v.ServerReason != "":
		return fmt.Sprintf("%s, and not %s on the machine of its hosts, because %s", cmp.Or(v.ServedBy, "no node"),
			v.Follows,
			v.ServerReason)
	case v.Follows != "":
		return v.ServedBy + ", because its hosts use the home address of this node"
	case v.ServerReason != "":
		return fmt.Sprintf("%s, and not %s as configured, because %s", cmp.Or(v.ServedBy, "no node"),
			cmp.Or(v.Server, "the leader"), v.ServerReason)
	case v.Server != "":
		return v.ServedBy + ", as configured"
	}
	return v.ServedBy
}

// showRelays prints the nodes that relay the connections of a volume's hosts to its serving node. For a relay without a
// replica, it prints the command that moves a replica there, so that the node can serve the volume itself.
func showRelays(line func(k, format string, a ...any), v api.Volume, rooms map[string]string) {
	if v.FollowWait > 0 {
		line("follows", "again in %d min, because it has moved three times in ten minutes", (v.FollowWait+59)/60)
	}
	var relays []string
	for _, s := range v.Sessions {
		if s.Relay != "" && !slices.Contains(relays, s.Relay) {
			relays = append(relays, s.Relay)
		}
	}
	for _, node := range relays {
		if hasReplicaOn(v, node) {
			line("relayed by", "%s", node)
		} else {
			line("relayed by", "%s, which has no replica: pmsapp volume replica move %s --from %s --to %s", node,
				v.Name, replicaForRelay(v, rooms[node], rooms), node)
		}
	}
}

func hasReplicaOn(v api.Volume, node string) bool {
	return slices.ContainsFunc(v.Replicas, func(r api.Replica) bool { return r.Node == node })
}

// replicaForRelay names the node whose replica should move to a relay in a room. A replica in that room comes first,
// because any other move would put two replicas there. Among equals, the serving node keeps its replica.
func replicaForRelay(v api.Volume, room string, rooms map[string]string) string {
	rank := func(r api.Replica) (rank int) {
		if room != "" && rooms[r.Node] != room {
			rank = 2
		}
		if r.Node == v.ServedBy {
			rank++
		}

		return rank
	}

	return slices.MinFunc(v.Replicas, func(a, b api.Replica) int { return rank(a) - rank(b) }).Node
}

// roomsForRelays returns the room of each node, if showRelays is going to advise a move and the status can be read.
func roomsForRelays(ctx context.Context, c *api.Client, v api.Volume) map[string]string {
	needsMove := false
	for _, s := range v.Sessions {
		needsMove = needsMove || s.Relay != "" && !hasReplicaOn(v, s.Relay)
	}
	if !needsMove {
		return nil
	}

	status, err := c.Status(ctx, false)
	if err != nil {
		return nil
	}

	rooms := map[string]string{}
	for _, n := range status.Nodes {
		rooms[n.Name] = n.Room
	}

	return rooms
}

// hasServers tells whether a list of volumes needs the column SERVED BY. The column is needed if some volume is
// assigned to a specific node, or is not served by its intended node. In all other cases the leader serves every
// volume, so the column would add nothing.
func hasServers(volumes []api.Volume) bool {
	for _, v := range volumes {
		if v.Server != "" || v.Follows != "" || v.ServerReason != "" {
			return true
		}
	}
	return false
}

// describeDelegation says how many volumes each node other than the leader serves. It is empty if there are none.
func describeDelegation(s api.Status) (text string) {
	n := map[string]int{}
	for _, v := range s.Volumes {
		n[v.ServedBy]++
	}
	for _, node := range s.Nodes {
		if n[node.Name] == 0 || node.Name == s.Leader {
			continue
		}
		how := "all volumes"
		if n[node.Name] < len(s.Volumes) {
			how = fmt.Sprintf("%d of the %d volumes", n[node.Name], len(s.Volumes))
		}
		text += fmt.Sprintf("%s serves %s directly; the leader serves any others.\n", node.Name, how)
	}
	return text
}
