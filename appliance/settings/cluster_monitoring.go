package settings

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// monitoringRows returns the settings that identify a cluster to people and monitoring services: its name and its
// heartbeat URL. A restored site does not get them, because it may be a test that runs while the original cluster still
// does.
func monitoringRows() []Row {
	return []Row{{
		Name: "cluster_name", Title: "the name of the cluster", Scope: OfCluster, Fields: "State.ClusterName",
		Example: "Main office",
		Read:    func(o Owner) string { return o.State.ClusterName },
		Line:    lineWithArgument("cluster name"),
		Send:    sendClusterName,
		Restore: LeftOut, Why: "the old cluster may still run, and people tell the two apart by their names",
	}, {
		Name: "connectors", Title: "the connectors for vSphere", Scope: OfCluster, Fields: "State.Connectors",
		Read:    func(o Owner) string { return strings.Join(slices.Sorted(maps.Keys(o.State.Connectors)), " ") },
		Line:    func(Owner, string) string { return "" },
		Restore: LeftOut, Why: "each needs a token of this cluster, which pmsapp-vsphere setup makes",
	}, {
		Name: "heartbeat", Title: "the heartbeat URL", Scope: OfCluster,
		Fields: "State.Heartbeat Heartbeat.URL Heartbeat.CA", Default: "off",
		// the URL is a secret
		Read:    func(o Owner) string { return boolValue(o.State.Heartbeat.IsSet(), "on", "off") },
		Line:    func(Owner, string) string { return commandLine("heartbeat set", "URL") },
		Restore: LeftOut, Why: "the old cluster may still run, and the calls of this one would hide its failure",
	}}
}

func sendClusterName(ctx context.Context, c *api.Client, _, name string) error {
	if name == "" {
		return c.RemoveClusterName(ctx)
	}

	_, err := c.SetClusterName(ctx, strings.TrimSpace(name))

	return err
}
