package lint

// timed has the exceptions of TestSpeed, by their reasons.
var timed = map[string]string{
	"the time is meant to run out, and nothing has to happen before": `appliance/api:TestStartingNode
		appliance/backup/repository:TestHang appliance/hosts/vip:guardedDeath appliance/network/resume:TestPaused
		appliance/setup/lvm:TestRun nfs:TestDrain nfs:TestNotServed replication/initiator:TestLoginFailures
		replication/initiator:TestPathDeaths replication/undo:TestFreesEnds target:FuzzConnection target:TestFlood
		target:TestLoopIsHeld target:TestPings target:lies`,
	"what comes too late is asked for again": "appliance/hosts/vip:TestOneInUse nfs:TestFailovers",
	"it is a value in a calculation, and nobody waits for it": `appliance/nodes/tune:TestForecast
		appliance/nodes/tune:TestLayers
		appliance/admin/hostscript:TestValueThatAHostCannotTakeIsNamed`,
	"it runs in virtual time, and a test in real time uses the same name": `cluster:begin cluster:enlist cluster:purge
		cluster:remove cluster:settle cluster:start cluster:step replication/replica:within`,
	"in real time these are the timeouts of a node that votes alone": "cluster:open",
	"it decides what is done next, and gives no verdict": `systemtest/cheaphardware:settle
		systemtest/bench/site:waitForIdleDisks
		systemtest/cheaphardware:watchMachine systemtest/daemons:usedAtLeast
		systemtest/rig/uml:removeOld systemtest/rig/container:removeOld systemtest/rig/qemuguest:request
		systemtest/soak:rounds systemtest/soak:scrub systemtest/effects:awaitStatus`,
	"the port is not used again": `systemtest/rig/libiscsi:TestRecord
		systemtest/bench/diskimport:measureCosts`,
	"the bound is tight only when a flag asks for a measurement": "systemtest/daemons:TestForecastHolds",
	"how long a host waits is the promise that is tested, with real daemons": `systemtest/daemons:newKeys
		systemtest/daemons:whileWriting systemtest/guest:TestForecastOfSilence`,
	"it ends commands that wait for ever; only many late answers would fail it": `appliance/cli:TestUntrustedText
		appliance/cli:TestHintsKnowWhichCommandsNeedAnAdmin`,

	"it is a benchmark, which runs alone": "systemtest/bench/backup:startMinIO",
}
