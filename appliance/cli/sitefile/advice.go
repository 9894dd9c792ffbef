package sitefile

import (
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// adviceIn returns what the single command would tell of the answer to a call. Some texts may be empty.
func adviceIn(answer any) []string {
	switch a := answer.(type) {
	case api.Volume:
		return []string{a.Remark}
	case api.Share:
		return append(a.Warnings, a.Remark)
	case api.Map:
		return []string{a.Warning, a.Hint}
	case api.LUN:
		return []string{cutOff(a.CutOff), textIf(a.StillReserved, api.StillReservedText([]string{a.Volume}))}
	case api.Ended:
		if len(a.StillReserved) > 0 {
			return []string{cutOff(a.CutOff), api.StillReservedText(a.StillReserved)}
		}
		return []string{cutOff(a.CutOff)}
	case api.Pool:
		return []string{a.Warning}
	case api.Repository:
		return []string{a.Warning}
	case api.AddedRepository:
		return a.Advice
	case api.Tunables:
		return adviceOnTimeouts(a)
	case api.Heartbeat:
		return []string{textIf(a.Error != "", "The heartbeat is saved, but its first call has failed: "+a.Error)}
	case api.VirtualAddress:
		return []string{textIf(a.Former != "", "The leader keeps "+a.Former+
			" until the hosts have moved, and you run pmsapp virtual-address finish.")}
	case api.RemovedUser:
		return []string{textIf(a.WasAdmin,
			"A former admin may know the admin token: pmsapp admin token --new ends it.")}
	}

	return nil
}

func adviceOnTimeouts(t api.Tunables) []string {
	return append(t.Contradictions,
		textIf(len(t.RerunScript) > 0, "These hosts keep their former timers until they run their script again "+
			"(pmsapp host script), and log in again: "+strings.Join(t.RerunScript, ", ")),
		textIf(len(t.AtNextStart) > 0, "On these hosts, each container and claim gets the new timers at its next "+
			"start: "+strings.Join(t.AtNextStart, ", ")))
}

func cutOff(hosts []string) string {
	return textIf(len(hosts) > 0, "These hosts were logged in, and are cut off: "+strings.Join(hosts, ", "))
}

// adviceOnHost returns what a host has to do after some of its keys have changed.
func adviceOnHost(name string, changed values) []string {
	return []string{
		textIf(changed["chap_secret"]+changed["mutual_secret"] != "", "Give "+name+" the new secret now, and let it "+
			"log in again: it cannot follow a failover with the old one."),
		textIf(changed["paths"] != "", "Have "+name+" look for its targets again, and log in to them."),
	}
}

func textIf(condition bool, text string) string {
	if !condition {
		return ""
	}

	return text
}
