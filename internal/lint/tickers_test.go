package lint

import (
	"go/ast"
	"go/constant"
	"go/types"
	"strings"
	"testing"
	"time"
)

// fastTickers has each file with a ticker or a loop whose constant period is under a second, by the reason for that.
// Each tick wakes several threads, so an idle node may have only the first group.
var fastTickers = map[string]string{
	"it notices a hang, a pause or a dead link": `cluster/disk_watchdog.go target/session_watchdog.go
		appliance/monitor/outages/watch.go`,
	"it ticks only on the leader, or for an address that can move": `appliance/leader.go
		appliance/hosts/homeaddress/manager.go appliance/hosts/vip/vipclients/tracker.go`,
	"its loop rests unless there is work": `appliance/base/catalogcache/cache.go appliance/sockets_reconfigure.go
		appliance/network/replicatls/switch.go appliance/nodes/forcequorum/adopt_replicas.go
		appliance/storage/diskencryption/manager.go appliance/backup/site_restore_task.go`,
	"it ticks only while a request waits": `internal/await/await.go appliance/portal_group.go
		nfs/rpc/conn_probe.go appliance/monitor/io_trace.go`,
}

func TestEachTickerUnderASecondHasAReason(t *testing.T) {
	isUsed := map[string]bool{}
	for _, files := range fastTickers {
		for file := range strings.FieldsSeq(files) {
			isUsed[file] = false
		}
	}

	for _, p := range productPackages(t) {
		for _, file := range p.Syntax {
			position := p.Fset.Position(file.Pos()).Filename
			name := strings.TrimPrefix(p.PkgPath, module) + position[strings.LastIndex(position, "/"):]

			for node := range ast.Preorder(file) {
				period := periodOf(p.TypesInfo, node)
				if period == 0 || period >= time.Second {
					continue
				}

				if _, isListed := isUsed[name]; !isListed {
					t.Errorf("%s ticks every %v: wait for an event, or give the reason in fastTickers", name, period)
				}

				isUsed[name] = true
			}
		}
	}

	for file, is := range isUsed {
		if !is {
			t.Errorf("%s has no ticker under a second: take it out of fastTickers", file)
		}
	}
}

// periodOf returns the constant period of a ticker or of a base.Loop, or 0 if the node sets none.
func periodOf(info *types.Info, node ast.Node) time.Duration {
	var period ast.Expr

	switch n := node.(type) {
	case *ast.CallExpr:
		if name := types.ExprString(n.Fun); name == "time.NewTicker" || name == "time.Tick" || name == "tick.New" {
			period = n.Args[0]
		}
	case *ast.KeyValueExpr:
		if types.ExprString(n.Key) == "Every" {
			period = n.Value
		}
	}

	typed := info.Types[period]
	if typed.Value == nil || typed.Type.String() != "time.Duration" {
		return 0
	}

	nanoseconds, _ := constant.Int64Val(typed.Value)

	return time.Duration(nanoseconds)
}
