package api

import (
	"context"
	"crypto/sha256"
	"log/slog"
	"slices"
)

// fakeNode is a fake, or a type that embeds one to replace some of its methods.
type fakeNode interface {
	ServerNode
	ServerAccounts
	bindings() []Binding
}

// newServer returns a server with all calls. The given bindings take precedence over those of the node. A call that
// neither of them has panics when it reaches its handler.
func newServer(node fakeNode, token func() [sha256.Size]byte, preferred ...Binding) *Server {
	var bindings []Binding
	isBound := map[string]bool{}
	for _, binding := range slices.Concat(preferred, node.bindings(), allEndpoints()) {
		if pattern := binding.call(nil).pattern; !isBound[pattern] {
			isBound[pattern] = true
			bindings = append(bindings, binding)
		}
	}

	return NewServer(ServerConfig{Node: node, Accounts: node, Bindings: bindings, AdminToken: token,
		Log: slog.New(slog.DiscardHandler)})
}

// unbound binds an endpoint to a nil handler.
func (e endpoint[H, Q, B, A]) unbound() Binding {
	var handler H
	return e.Bind(handler)
}

func succeedEnding(context.Context, Input[None, None]) (Ended, error) { return Ended{Done: true}, nil }

// bindings returns the calls that a fake answers.
func (f *fake) bindings() []Binding {
	return []Binding{
		AddHostEndpoint.Bind(f.AddHost),
		AddPoolEndpoint.Bind(f.AddPool),
		AddReplicaEndpoint.Bind(f.AddReplica),
		AdoptVolumeEndpoint.Bind(f.AdoptVolume),
		ChangeKeysEndpoint.Bind(func(ctx context.Context, in Input[None, None]) (Keys, error) {
			return f.ChangeKeys(ctx, in.Request)
		}),
		CreateShareEndpoint.Bind(f.CreateShare),
		CreateVolumeEndpoint.Bind(f.CreateVolume),
		DeleteShareEndpoint.Bind(func(ctx context.Context, in Input[DeleteShareQuery, None]) error {
			return f.DeleteShare(ctx, in.Request, in.Name, in.Query.Purge)
		}),
		DeleteVolumeEndpoint.Bind(func(ctx context.Context, in Input[DeleteVolumeQuery, None]) (Ended, error) {
			return Ended{Done: true}, f.DeleteVolume(ctx, in.Request, in.Name, in.Query.Purge)
		}),
		DrainEndpoint.Bind(f.Drain),
		EndJoinTokenEndpoint.Bind(f.EndJoinToken),
		EndShareRulesEndpoint.Bind(func(ctx context.Context, in Input[None, EndShareRules]) error {
			return f.UnexportShareTo(ctx, in.Request, in.Name, in.Body.Clients)
		}),
		ExportLUNEndpoint.Bind(f.Export),
		ExportShareEndpoint.Bind(func(ctx context.Context, request, name string, rule NewShareRule) (Share, error) {
			if rule.Clients == nil {
				return f.ExportShare(ctx, request, name, rule.ShareRule)
			}
			return f.ExportShareTo(ctx, request, name, rule.Clients, rule.ShareRule)
		}),
		ForceVolumeEndpoint.Bind(f.ForceVolume),
		ForgoReplicasEndpoint.Bind(func(ctx context.Context, in Input[None, None]) (Volume, error) {
			return f.ForgoReplicas(ctx, in.Request, in.Name)
		}),
		GetCatalogEndpoint.Bind(f.BackupCatalog),
		GetCertificateEndpoint.Bind(f.Certificate),
		GetEventsEndpoint.Bind(f.Events),
		GetHostsEndpoint.Bind(f.Hosts),
		GetJoinTokensEndpoint.Bind(f.JoinTokens),
		GetKeysEndpoint.Bind(f.Keys),
		GetMapsEndpoint.Bind(f.Maps),
		GetRulesEndpoint.Bind(f.Rules),
		GetSessionsEndpoint.Bind(f.Sessions),
		GetShareEndpoint.Bind(f.Share),
		GetShareLocksEndpoint.Bind(f.ShareLocks),
		GetSharesEndpoint.Bind(f.Shares),
		GetStatusEndpoint.Bind(func(ctx context.Context, _ Input[StatusQuery, None]) (Status, error) {
			return f.Status(ctx)
		}),
		GetSupportEndpoint.Bind(f.Support),
		GetThrottleEndpoint.Bind(f.Throttle),
		GetTrashEndpoint.Bind(f.Trash),
		GetVolumeEndpoint.Bind(func(ctx context.Context, in Input[SessionsQuery, None]) (Volume, error) {
			v, err := f.Volume(ctx, in.Name)
			one := []Volume{v}
			if in.Query.Sessions {
				f.AddSessions(ctx, one)
			}
			return one[0], err
		}),
		GetVolumesEndpoint.Bind(func(ctx context.Context, query VolumesQuery) ([]Volume, error) {
			all, err := f.Volumes(ctx, query.Page)
			if query.Sessions {
				f.AddSessions(ctx, all)
			}
			return all, err
		}),
		MapLUNEndpoint.Bind(f.MapLUN),
		NewTokenEndpoint.Bind(f.NewToken),
		PurgeVolumeEndpoint.Bind(func(ctx context.Context, in Input[PurgeQuery, None]) error {
			return f.PurgeVolume(ctx, in.Request, in.Name, in.Query.Flatten)
		}),
		RemoveHostEndpoint.Bind(f.RemoveHost),
		RemoveNodeEndpoint.Bind(f.RemoveNode),
		RemovePoolEndpoint.Bind(f.RemovePool),
		RemoveReplicaEndpoint.Bind(func(ctx context.Context, in Input[None, None]) error {
			return f.RemoveReplica(ctx, in.Request, in.Path("name"), in.Path("node"))
		}),
		ReplaceNodeEndpoint.Bind(f.ReplaceNode),
		ReplacePoolEndpoint.Bind(f.ReplacePool),
		ResizeVolumeEndpoint.Bind(f.ResizeVolume),
		RestoreVolumeEndpoint.Bind(f.RestoreVolume),
		ResyncEndpoint.Bind(f.Resync),
		ScrubEndpoint.Bind(f.Scrub),
		SetDurabilityEndpoint.Bind(f.SetDurability),
		SetThrottleEndpoint.Bind(f.SetThrottle),
		ShutdownClusterEndpoint.Bind(succeedEnding),
		TransferEndpoint.Bind(func(ctx context.Context, in Input[None, Transfer]) error {
			return f.Transfer(ctx, in.Request, in.Body)
		}),
		UnexportLUNEndpoint.Bind(succeedEnding),
		UnexportShareEndpoint.Bind(func(ctx context.Context, in Input[ClientQuery, None]) error {
			return f.UnexportShare(ctx, in.Request, in.Name, in.Query.Client)
		}),
		ResetShareClockEndpoint.Bind(func(context.Context, string, string) error { return nil }),
		UnlockShareEndpoint.Bind(f.UnlockShare),
		UnmapLUNEndpoint.Bind(succeedEnding),
		VerifyLUNsEndpoint.Bind(f.VerifyLUNs),
		WithdrawVolumeEndpoint.Bind(f.WithdrawVolume),
		GetSnapshotExtentsEndpoint.Bind(f.open),
		GetSnapshotPartEndpoint.Bind(f.open),
		SnapshotDataEndpoint.Bind(f.open),
	}
}

func (f *fake) open(ctx context.Context, volume, snapshot, _ string) (SnapshotData, error) {
	return f.openSnapshot(ctx, volume, snapshot)
}
