package recovery

import (
	"context"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/agedsite"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// secondFault is what goes wrong in the middle of a procedure.
type secondFault string

const (
	noFault         secondFault = "no-fault"
	sourceDies      secondFault = "source-dies" // and is started again after the checker has run
	unreadableBlock secondFault = "unreadable"
	powerFails      secondFault = "power-fails" // on all nodes
)

// badBlocks become unreadable in the archive. An absent replica has missed the first one, and has the second one.
var badBlocks = []agedsite.Address{{Offset: missedBytes - agedsite.BlockSize}, {Offset: 20 * agedsite.MiB}}

// interruptCopy calls a function that makes the cluster copy data from the node source, and lets the second fault
// happen during that copy.
func (r *trial) interruptCopy(source int, begin func()) {
	r.T.Helper()

	r.interrupt(source, func() {
		begin()
		r.watchArchive("a copy under way", func(v api.Volume) bool {
			return slices.ContainsFunc(v.Replicas, func(x api.Replica) bool {
				return x.Move != nil || (x.State != api.ReplicaInSync && (x.Copied > 0 || x.Error != ""))
			})
		})
	})
}

// interrupt runs the first half of a procedure, and then lets the second fault happen. Blocks become unreadable
// beforehand, so that no copy has passed them. The source could die for good, so no block may lose any copy meanwhile.
func (r *trial) interrupt(source int, firstHalf func()) {
	r.T.Helper()
	r.wasInterrupted = true

	before := r.step("the first fault")

	var beyondRepair []agedsite.Address
	if r.fault == unreadableBlock {
		before, beyondRepair = r.makeBlocksUnreadable(source)
	}

	firstHalf()

	var off []int
	switch r.fault {
	case sourceDies:
		off = []int{source}
	case powerFails:
		off = r.Running()
	}
	r.CutPower(off...)

	reduced := r.step("the middle of the procedure, with " + string(r.fault)).ReducedSince(before)

	// Of a dataset that it never had, a disk may have some equal blocks, which the guest is free to overwrite.
	reduced = slices.DeleteFunc(reduced, func(b agedsite.Block) bool {
		return b.Dataset == agedsite.GuestVolume+"@"+missedSnapshot || b.Dataset == r.diverged[agedsite.GuestVolume]
	})
	if len(reduced) > 0 {
		r.T.Fatalf("expected each block to keep its copies during the recovery, got fewer of %v", reduced)
	}

	r.Start(off...)
	if len(off) > 0 && r.afterOutage != nil {
		r.afterOutage()
	}
	r.Run("resync limit 0")

	// The manual's remedy for a block that no replica can read is to write it again.
	if len(beyondRepair) > 0 {
		r.watchArchive("a copy that has met the bad sector", func(v api.Volume) bool {
			hasFailed := func(x api.Replica) bool { return x.Error != "" }

			return testsite.InSync(v) || slices.ContainsFunc(v.Replicas, hasFailed)
		})
		r.step("the copy of an unreadable block")
	}
	for _, at := range beyondRepair {
		r.Must(r.Write(agedsite.ArchiveVolume, at.Offset, agedsite.BlockSize))
	}
}

// makeBlocksUnreadable damages a node's pool. It returns a survey, and the blocks that cannot be repaired.
func (r *trial) makeBlocksUnreadable(node int) (survey agedsite.Survey, beyondRepair []agedsite.Address) {
	r.T.Helper()

	for _, at := range badBlocks {
		r.MakeUnreadable(r.Pool(node), agedsite.ArchiveVolume, at)
	}

	survey = r.Survey()
	destroyed := survey.FewerThan(1)
	for _, b := range destroyed {
		if !slices.Contains(badBlocks, b.Address) {
			r.T.Fatalf("expected bad sectors to destroy only their own blocks, but no disk has %v", destroyed)
		}

		r.ForgetBlock(b.Dataset, b.Address)
		beyondRepair = append(beyondRepair, b.Address)
	}

	if r.isTargetUntrusted {
		return survey, badBlocks
	}

	return survey, beyondRepair
}

// watchArchive waits until the archive is in some passing state. A busy machine can miss that, which makes
// the trial easier, but is no failure.
func (r *trial) watchArchive(what string, matches func(api.Volume) bool) {
	r.T.Helper()

	err := local.Wait(r.Ctx, what, 3*local.Timeout/2, func(ctx context.Context) (bool, error) {
		volume, err := r.Client().Volume(ctx, agedsite.ArchiveVolume)
		return matches(volume), err
	})
	if err != nil {
		r.T.Log(err)
	}
}
