package web

import (
	"errors"
	"os"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestButtonMovesReplicasOutOfAFullPool(t *testing.T) {
	t.Parallel()

	pools := []string{smallDisk(t, 96), smallDisk(t, 512)}
	o := newOffice(t, testsite.Options{Nodes: 3, Witness: true, Pool: testsite.Pools(pools...),
		Change: func(_ int, c *config.Config) { steady(c) }}, 2)
	o.call("POST", "/v1/volumes", `{name: "mail", size: 128 << 20, replicas: 1, nodes: ["node1"], over_subscribe: true,
		export: {initiators: ["iqn.2026-11.test:host"]}}`)

	disk, data := host(t, o.Cluster, "mail"), guestData()[:1<<20]
	var refused *initiator.StatusError
	for off := int64(0); refused == nil; off += 1 << 20 {
		if err := disk.WriteAt(t.Context(), data, off); !errors.As(err, &refused) {
			o.Must(err)
		}
	}

	o.follows("rebalance", "bad", "of node1 is full.", "Rebalance…")
	o.sees(pools[1])
	if os.Getenv("PICTURES") != "" {
		o.turn("preview of a rebalance", func(string) { o.sees(pools[1]) })
	}

	o.submit()
	o.until("the end of the shortage", `!document.querySelector('.verdict.bad') &&
		!document.querySelector('.verdict h1').innerText.includes('full')`)
	o.Must(disk.WriteAt(t.Context(), data, 127<<20))
}
