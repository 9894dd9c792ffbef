package guest

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/qemuguest"
)

// This file has the conversion of an unencrypted cluster.

// TestConversion compares the conversion with a maintenance, and converts a cluster that has been in use.
func TestConversion(t *testing.T) {
	if !*slowly {
		t.Skip("takes five minutes, so it needs -encryption")
	}
	if o := newOffice(t, 2); o != nil {
		o.runChapters(o.beginUnencrypted, o.makeHistory, o.maintain, o.refuseSpares, o.convert, o.checkHistory)
	}
}

// TestConversionInTrouble converts a cluster whose pools are full, and of which a machine loses its power.
func TestConversionInTrouble(t *testing.T) {
	if !*slowly {
		t.Skip("takes five minutes, so it needs -encryption")
	}
	if o := newOffice(t, 3); o != nil {
		sh(t, "truncate -s 128M %s %s", o.a.disks[0], o.b.disks[0])
		o.runChapters(o.beginUnencrypted, o.fillPools, o.convertWithoutPower)
	}
}

const spareDisks = "--replace guest1:/dev/ubdb=/dev/ubdc --replace guest2:/dev/ubdb=/dev/ubdc"

// whileWriting logs the slowest write of a guest during some work.
func (o *office) whileWriting(what string, do func()) {
	o.withGuest(func(g *qemuguest.Guest) {
		ctx, stop := context.WithCancel(o.t.Context())
		var work sync.WaitGroup
		defer work.Wait()
		defer stop()
		g.Work(ctx, &work, 1, 300*time.Millisecond)
		do()
		o.t.Logf("the slowest write during %s took %v", what, g.Slowest())
	})
}

// convert encrypts everything by one command while a guest writes.
func (o *office) convert() {
	o.whileWriting("the conversion", func() {
		o.a.do(`refused 'would stay unencrypted' pmsapp encryption on --sheet /host/first --replace guest2:/dev/ubdb=/srv`)
		o.t.Log(o.a.do("pmsapp encryption on --sheet /host/first " + spareDisks + " 2>&1 | tee told"))
		o.a.do("grep 'Overwrite the old pools.*/dev/ubdb of guest1 and /dev/ubdb of guest2' told")
		o.awaitDisks("")
	})
	o.raw(false, o.a.disks[1], guestData, "PMSPOOL")
	o.raw(false, o.b.disks[1], guestData, "PMSPOOL")
	o.a.do(`install -d -o pmsapp /srv/pool; refused 'would stay unencrypted' pmsapp pool add /srv/pool
test "$(systemctl show --value -p MemorySwapMax pmsapp)" = 0
systemctl show -p After pmsapp | grep var-lib-pmsapp.mount
test "$(blkid -po value -s PTTYPE /dev/ubdc)" = gpt`)
}

// maintain restarts each node in a maintenance, the leader last, as the conversion does.
func (o *office) maintain() {
	order := []*nodeMachine{o.b, o.a}
	o.awaitStatus("a leader", func(s api.Status) bool {
		if s.Leader == o.b.name {
			order = []*nodeMachine{o.a, o.b}
		}
		return true
	})
	o.whileWriting("a maintenance of each node", func() {
		for i, m := range order {
			other := order[1-i]
			other.until("pmsapp node maintenance " + m.name)
			m.do("systemctl restart pmsapp")
			other.do("pmsapp node maintenance %s --end", m.name)
		}
	})
}

// makeHistory leaves a snapshot, a clone, a clone of a deleted volume, a volume in the trash, and one with a new name.
func (o *office) makeHistory() {
	o.a.do(`pmsapp snapshot create ledger --name monday; pmsapp clone create ledger monday trial
for name in parent rubbish old; do pmsapp volume create $name --size 8M; done
pmsapp snapshot create parent --name base; pmsapp clone create parent base orphan
pmsapp volume delete parent --yes; pmsapp volume delete rubbish --yes; pmsapp volume rename old renamed`)
}

// refuseSpares: a disk that cannot replace its pool is refused, also before a sheet is printed.
func (o *office) refuseSpares() {
	o.t.Log(o.a.do(`truncate -s 64M /root/used; mkfs.ext4 -q /root/used; losetup /dev/loop4 /root/used
truncate -s 10M /root/tiny; losetup /dev/loop3 /root/tiny; ln -s /dev/ubdb /run/alias
refused 'nothing was changed, because' pmsapp encryption on --replace guest1:/dev/ubdb=/dev/none >told
test -z "$(grep 'Recovery key' told)"
refused 'nothing was changed yet' pmsapp encryption on ` + spareDisks + ` >/host/first
for disk in /dev/loop4 /dev/loop3 /dev/ubda /dev/ubdb /run/alias /etc/hostname; do
	refused 'changed, because' pmsapp encryption on --sheet /host/first --replace guest1:/dev/ubdb=$disk >told
	tail -n 2 told
done`))
}

// checkHistory: all that makeHistory has left is in the new pools, and the reminder ends with new keys.
func (o *office) checkHistory() {
	o.a.do("pmsapp encryption on " + spareDisks + "; pmsapp volume restore rubbish")
	o.awaitServed(2)
	o.awaitStatus("five volumes with two encrypted replicas", func(s api.Status) bool {
		encrypted := 0
		for _, v := range s.Volumes {
			for _, r := range v.Replicas {
				if r.Pool == "/dev/ubdc" && r.State == api.ReplicaInSync && r.Missed == 0 {
					encrypted++
				}
			}
		}
		return encrypted == 10
	})
	o.t.Log(o.a.do(`pmsapp snapshot list ledger | grep monday; pmsapp encryption status; pmsapp status || true
pmsapp cluster rekey; test -z "$(pmsapp encryption status | grep Overwrite)"`))
	o.t.Log(o.a.do("pmsapp cluster shutdown --yes | grep 'stays locked until the other one is on'"))
}

// fillPools writes to a further volume until the pools are full.
func (o *office) fillPools() {
	o.a.do("pmsapp volume create mass --size 200M --over-subscribe; pmsapp lun export mass --everybody --yes")
	var url string
	o.awaitStatus("the second LUN", func(s api.Status) bool {
		if lun := s.Volumes[1].LUN; lun != nil {
			url = fmt.Sprintf("iscsi://%s/%s/%d", virtualAddress, lun.Target, lun.Number)
		}
		return url != "" && s.Volumes[1].Served
	})
	o.t.Log(sh(o.t, "timeout 60 qemu-io -f raw -c 'write -P 7 0 200M' %s 2>&1 || true", url))
	o.awaitStatus("a full pool", func(s api.Status) bool { return s.Nodes[0].Pools[0].Free < 8<<20 })
}

// convertWithoutPower: the task waits for a dead node, and goes on when that is back.
func (o *office) convertWithoutPower() {
	o.a.do(`refused 'nothing was changed yet' pmsapp encryption on >/host/first
pmsapp encryption on --sheet /host/first --detach ` + spareDisks)
	switchOff(o.b)
	o.a.until("pmsapp task list | grep 'encryption of the disks.*guest2 is'")
	switchOn(o.b)
	o.awaitServed(3)
	o.awaitDisks("")
	o.awaitServed(3)
	o.withGuest(func(*qemuguest.Guest) {})
	o.raw(false, o.b.disks[1], guestData)
}
