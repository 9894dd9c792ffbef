package recovery

import (
	"flag"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/agedsite"
	"github.com/pmsapp/pmsapp/systemtest/rig/turn"
)

const (
	node1   = agedsite.Node1
	node2   = agedsite.Node2
	witness = agedsite.Witness
)

// procedure is a first fault, and the way out of it that a section of the manual describes.
type procedure struct {
	name    string
	section string // its heading in RECOVERY.md, or in a page that this refers to
	run     func(*trial)
	site    agedsite.Options
}

var (
	fullDisk      = agedsite.Options{}
	fullDirectory = agedsite.Options{FullDirectory: true}
	twoNodes      = agedsite.Options{NoWitness: true}
)

var procedures = []procedure{
	{"restart-node", "A node is dead", restartNode, fullDisk},
	{"replace-node", "A node is dead", replaceNode, fullDisk},
	{"remove-node", "A node is dead", removeNode, fullDirectory},
	{"reinstall", "A host was reinstalled", reinstall, fullDirectory},
	{"go-alone", "No quorum: one of two nodes is dead", goAlone, twoNodes},
	{"both-alone", "No quorum: one of two nodes is dead", bothGoAlone, twoNodes},
	{"last-of-three", "No quorum: half of the nodes or more are dead", forceLastOfThree, fullDisk},
	{"join-by-hand", "A superseded node", joinByHand, fullDirectory},
	{"keep-new-side", "A superseded node", keepNewSide, fullDirectory},
	{"keep-former-side", "A superseded node", keepFormerSide, fullDisk},
	{"hand-over", "A link is down", handOver, twoNodes},
	{"scrub", "Data is corrupt", scrub, fullDisk},
	{"evacuate", "Data is corrupt", evacuate, fullDisk},
	{"replace-failing-disk", "Data is corrupt", replaceFailingDisk, fullDisk},
	{"free-space", "A pool is full", freeSpace, fullDirectory},
	{"add-disk", "A pool is full", addDisk, fullDisk},
	{"replace-disk", "A disk has failed", replaceDisk, fullDirectory},
	{"replug-disk", "A disk has failed", replugWholeDisk, fullDisk},
	{"remount-pool", "A disk has failed", remountDirectory, fullDirectory},
	{"lost-catalog", "A node lost its catalog", loseCatalog, fullDisk},
	{"restore-identity", "A node lost its catalog", restoreIdentity, fullDisk},
	{"replace-identity", "A node lost its catalog", replaceIdentity, fullDirectory},
	{"meet", "All nodes have new addresses", meet, fullDisk},
	{"virtual-address", "Change the virtual address", changeVirtualAddress, fullDirectory},
	{"restore-machine", "A machine was copied or restored", restoreMachine, fullDirectory},
	{"revert-disk", "A disk went back in time", revertDisk, fullDisk},
	{"serve-reverted-disk", "A disk went back in time", serveRevertedDisk, fullDisk},
	{"restore-catalog", "Most catalogs are lost", restoreCatalog, fullDisk},
	{"adopt-volume", "Most catalogs are lost", adoptNewerVolume, fullDisk},
	{"idle-volumes", "Both storage nodes were down", startFirstStopped, fullDisk},
	{"give-up-volume", "A node is dead", giveUpVolume, fullDirectory},
	{"force-older", "Both storage nodes were down", forceOlderReplica, fullDirectory},
	{"choose-server", "The wrong node serves a volume", chooseServer, fullDisk},
	{"retire-node", "A disk or a node is stolen or retired", retireNode, fullDisk},
	{"theft", "A disk or a node is stolen or retired", replaceStolenSecrets, fullDisk},
	{"maintenance", "Maintenance: restart a host", maintain, twoNodes},
	{"rebuild-elsewhere", "A disk has failed", rebuildElsewhere, fullDirectory},
}

// regularFaults has, by procedure, the second faults that run without the flag -all-faults. Add one when it has passed.
var regularFaults = map[string][]secondFault{
	"restart-node":         {powerFails},
	"replace-node":         {unreadableBlock},
	"remove-node":          {sourceDies},
	"reinstall":            {powerFails},
	"go-alone":             {unreadableBlock},
	"both-alone":           {powerFails},
	"last-of-three":        {unreadableBlock},
	"join-by-hand":         {sourceDies},
	"keep-new-side":        {sourceDies},
	"keep-former-side":     {powerFails},
	"hand-over":            {sourceDies},
	"scrub":                {powerFails},
	"replace-failing-disk": {sourceDies},
	"free-space":           {powerFails},
	"add-disk":             {sourceDies},
	"replace-disk":         {powerFails},
	"lost-catalog":         {sourceDies},
	"meet":                 {powerFails},
	"virtual-address":      {sourceDies},
	"restore-machine":      {powerFails},
	"revert-disk":          {unreadableBlock},
	"serve-reverted-disk":  {noFault},
	"restore-catalog":      {powerFails},
	"force-older":          {powerFails},
	"choose-server":        {sourceDies},
	"retire-node":          {powerFails},
	"maintenance":          {sourceDies},
	"adopt-volume":         {powerFails},
	"idle-volumes":         {sourceDies},
	"give-up-volume":       {unreadableBlock},
	"evacuate":             {sourceDies},
	"replug-disk":          {powerFails},
	"remount-pool":         {sourceDies},
	"restore-identity":     {powerFails},
	"replace-identity":     {powerFails},
	"theft":                {sourceDies},
	"rebuild-elsewhere":    {powerFails},
}

var allFaults = flag.Bool("all-faults", false, "run each procedure with each second fault, which takes over an hour")

// rowsPerTurn makes a turn take about two minutes.
const rowsPerTurn = 3

type row struct {
	procedure procedure
	fault     secondFault
}

// allRows pairs each procedure with its second faults, in an order that gives a turn different procedures.
func allRows() (rows []row) {
	faults := []secondFault{noFault, sourceDies, unreadableBlock, powerFails}

	for round := range faults {
		for i, p := range procedures {
			fault := faults[(round+i)%len(faults)]
			if *allFaults || slices.Contains(regularFaults[p.name], fault) {
				rows = append(rows, row{p, fault})
			}
		}
	}

	return rows
}

func TestRecoveryNeverDestroysTheLastCopy(t *testing.T) {
	if testing.Short() {
		t.Skip("starts daemons")
	}

	for _, row := range turn.Pick(t, allRows(), rowsPerTurn) {
		t.Run(row.procedure.name+"/"+string(row.fault), func(t *testing.T) {
			t.Parallel()

			r := newTrial(t, row)
			row.procedure.run(r)
			r.expectRecovered()
		})
	}
}
