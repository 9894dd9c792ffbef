package api

import "testing"

func TestOwnerOf(t *testing.T) {
	guest := func(prefix, number, name string) Owner {
		return Owner{System: Proxmox, Scope: prefix, ID: number, Name: name}
	}
	for _, c := range []struct {
		name, label, pv string
		want            Owner
	}{
		{name: "pms-vm-101-disk-0", label: "101 (dc1)", want: guest("pms-", "101", "dc1")},
		{name: "pms-vm-101-disk-0", label: "101", want: guest("pms-", "101", "")},
		{name: "pms-vm-102-disk-0", label: "101 (dc1)", want: guest("pms-", "102", "")},
		{name: "pms-vm-101-cloudinit", want: guest("pms-", "101", "")},
		{name: "pms-vm-101-state-vm-7-x", want: guest("pms-", "101", "")},
		{name: "pms-vm-101-data", label: "101 (a b)", want: guest("pms-", "101", "a b")},
		{name: "s2-pms-vm-1-base-5-disk-0", want: Owner{System: Proxmox, Scope: "s2-pms-vm-1-", ID: "5",
			Template: true}},
		{name: "k8s-pvc-1", label: "shop/db-0", pv: "pvc-1", want: Owner{System: Kubernetes, Scope: "shop",
			ID: "db-0"}},
		{name: "k8s-pvc-1", pv: "pvc-1", want: Owner{System: Kubernetes, ID: "pvc-1"}},
		{name: "datastore1"},
		{name: "datastore1", label: "sales/erp"},
		{name: "vm-101-disk-0"},
		{name: "my-vm-1-data"},
	} {
		if got := OwnerOf(c.name, map[string]string{GuestLabel: c.label, claimLabel: c.pv}); got != c.want {
			t.Errorf("%s with the label %q belongs to %+v, not to %+v", c.name, c.label, got, c.want)
		}
	}
}
