package api

import "context"

// This file has calls that programs make, and the command line does not.

// Self tells whose token the client uses, and what it may do.
func (c *Client) Self(ctx context.Context) (Self, error) { return getSelf.ask(ctx, c) }

// Volume returns one volume.
func (c *Client) Volume(ctx context.Context, name string) (Volume, error) {
	return GetVolumeEndpoint.ask(ctx, c, name)
}

// VolumeWithSessions returns one volume, with the sessions through which hosts can use it now.
func (c *Client) VolumeWithSessions(ctx context.Context, name string) (Volume, error) {
	return GetVolumeEndpoint.with(SessionsQuery{Sessions: true}).ask(ctx, c, name)
}

// Capacity returns the usable space for volumes with the given number of replicas, 1 to 3.
func (c *Client) Capacity(ctx context.Context, replicas int) (Capacity, error) {
	return GetCapacityEndpoint.with(CapacityQuery{Replicas: uint64(replicas)}).ask(ctx, c)
}
