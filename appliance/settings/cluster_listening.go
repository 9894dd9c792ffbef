package settings

import (
	"context"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// NFSPort is the name of the row that switches NFS on.
const NFSPort = "nfs_port"

// listeningRows returns the settings that say where nodes listen.
func listeningRows() []Row {
	return []Row{{
		Name: NFSPort, Title: "the port of NFS", Scope: OfCluster, Fields: "Listening.NFS",
		Default: "0", Example: "2049",
		Read:    func(o Owner) string { return strconv.Itoa(int(o.State.Listening.NFS)) },
		Command: setNFSPort, Line: lineWithFlag("share enable", "port"),
		Parse: Between(0, math.MaxUint16),
		Send: sendBy((*api.Client).SetNFS, func(port string) api.SetNFS {
			return api.SetNFS{On: new(port != "0"), Port: int(numberIn(port))}
		}),
		Restore: ByCommand,
	}, {
		Name: "cables", Title: "the direct cables", Scope: OfCluster,
		Fields: "Listening.Cables CableEnd.Node CableEnd.Address", Example: "10.10.12.0/24",
		Read: cablesOf, Line: func(Owner, string) string { return commandLine("node cable list") },
		Restore: LeftOut, Why: "the new machines have cables of their own",
	}}
}

func setNFSPort(_ context.Context, c Change) (catalog.Body, error) {
	port, err := strconv.ParseUint(c.Value, 10, 16)
	if err != nil {
		return nil, api.Errorf(api.ErrInvalid, "", "%.40q is no port", c.Value)
	}
	return catalog.SetNFS{Port: uint16(port)}, nil
}

func cablesOf(o Owner) string {
	var all []string
	for _, e := range o.State.Listening.Cables {
		all = append(all, e.Subnet())
	}
	return strings.Join(slices.Compact(all), " ")
}
