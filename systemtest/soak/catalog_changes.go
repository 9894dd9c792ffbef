package soak

import (
	"context"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// catalogChanger changes the catalog, and remembers which changes were confirmed. It adds and removes hosts, which
// nothing else in the test uses.
type catalogChanger struct {
	client    *api.Client
	n         int
	mustExist map[string]bool // whether a host must exist, by name; a host is missing here if its command got no answer
}

// begin adds hosts one after the other until the returned function is called. It waits briefly for the first
// confirmation, because only the loss of a confirmed change can be noticed.
func (a *catalogChanger) begin() (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	first, confirm := context.WithTimeout(ctx, 2*time.Second)
	defer confirm()

	go func() {
		defer close(done)
		for ctx.Err() == nil {
			a.n++
			h := api.NewHost{Name: fmt.Sprint("admins-", a.n),
				IQNs: []string{fmt.Sprint("iqn.2026-11.app.pmsapp:admins-", a.n)}}
			if _, err := a.client.AddHost(ctx, h); err == nil {
				a.mustExist[h.Name] = true
				confirm()
			}
		}
	}()

	<-first.Done()

	return func() { cancel(); <-done }
}

// check compares the hosts in the catalog with the confirmed changes, and removes the hosts again.
func (a *catalogChanger) check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	all, err := a.client.Hosts(ctx)
	if err != nil {
		return fmt.Errorf("listing the hosts: %w", err)
	}
	found := map[string]bool{}
	for _, h := range all {
		found[h.Name] = true
	}
	for name, there := range a.mustExist {
		if found[name] != there {
			return fmt.Errorf("LOST OR STALE: the catalog has host %s: %v; an admin was told %v", name, found[name],
				there)
		}
	}
	for name := range found {
		delete(a.mustExist, name)
		if a.client.RemoveHost(ctx, name) == nil {
			a.mustExist[name] = false
		}
	}
	return nil
}
