# The targets for tests say which tests they leave out for want of a tool; with STRICT=1 a left-out test is a failure. That is the default
# of `make gate` and `make test-all`.
GO        ?= go
FUZZTIME  ?= 30s
# Everything is compiled as it is shipped, so that the program, its checks and its tests share what is compiled. Only the race detector
# needs something else. Releases have no tables for debuggers (DWARF), and without them the compiler is a tenth faster.
export GOFLAGS += -trimpath -gcflags=all=-dwarf=false
export CGO_ENABLED = 0
# A plain `go test` leaves the system tests out (internal/optin).
export PMSAPP_SYSTEM_TESTS = 1
# SEED chooses the random cases of tests (internal/seed), and TURN the part of their cases that long tests take (systemtest/rig/turn).
# Both are fixed, so the gate runs what the author has run. `make test-all` takes all turns, and a seed that follows the program.
# `make sim` and `make soak` draw a fresh seed.
FRESH := SEED=$(or $(SEED),fresh)
FULL := SEED=$(or $(SEED),0x$(shell git log -1 --format=%h --abbrev=12 -- . ':!*_test.go' ':!*.md' 2>/dev/null || echo 1)) TURN=$(TURN)
export SEED ?= 1
export TURN ?= 0
PACKAGES := libiscsi-bin tgt nut-server qemu-utils qemu-block-extra iproute2 e2fsprogs mount util-linux gcc libc6-dev rpcbind nfs-common libnfs-utils mmdebstrap btrfs-progs xfsprogs systemd systemd-container apt-utils gpg gpg-agent man-db zsh fish qemu-user prometheus python3-aiosmtpd chromium qemu-system-x86 ovmf fdisk gdisk parted mtools genisoimage grub-common curl openssh-client openssh-server libjson-perl libio-socket-ssl-perl fuse3 busybox shellcheck libperl-critic-perl guestfish libguestfs-xfs nftables wireguard-tools wireguard-go patchelf ansible-core
TOOLS := iscsi-test-cu tgtd upsd qemu-img qemu-io qemu-nbd ip tc mkfs.ext4 mount fsfreeze gcc rpcinfo showmount nfs-cp mmdebstrap mkfs.btrfs mkfs.xfs systemd-analyze systemd-nspawn apt-ftparchive gpg gpg-agent man zsh fish qemu-arm promtool aiosmtpd chromium qemu-system-x86_64 sfdisk sgdisk parted blkid wipefs mcopy genisoimage grub-mkimage curl ssh-keygen sshd perl:JSON perl:IO::Socket::SSL fusermount3 busybox shellcheck perlcritic chrt guestfish nft wg-quick wireguard-go patchelf ansible-playbook

# The compiler and the linters take less time if they may use more memory.
MORE_MEMORY := GOGC=400

.PHONY: build install deb package appliance release compose deps-compose demo test test-changed gate gate-plan costs test-all stage test-packages test-long test-proxmox test-kubernetes image-test check format vet lint link vulncheck simulation race race-build race-units race-soak fuzz bites bites-simulated bites-real reworded sites cheap stories guest guest-failovers faults standstills overload migrations soak sim reservations bench bench-site bench-extract bench-database bench-consumer bench-tasks bench-full-pool bench-ceph bench-nfs bench-backup bench-net bench-standby bench-import bench-guest scale deps

# The connector for vSphere is left to `make package`, because govmomi takes long to compile.
build:
	$(MORE_MEMORY) CGO_ENABLED=0 $(GO) build $$($(GO) list -find -f '{{if .GoFiles}}{{.ImportPath}}{{end}}' ./... | grep -v /plugin/vsphere/)
	CGO_ENABLED=0 $(GO) build -trimpath -o bin/pmsapp ./cmd/pmsapp

# The program, the service, the manual (where messages cite it) and, where there is none, a configuration to edit. DESTDIR is for packages.
PREFIX ?= /usr/local
UNITS := pmsapp.service pmsapp-linger.service pmsapp-layers.service pmsapp-disks.service pmsapp-disks.timer pmsapp-check.service pmsapp-check.timer pmsapp-tang.socket pmsapp-tang@.service
install: build
	install -D -m 755 bin/pmsapp $(DESTDIR)$(PREFIX)/bin/pmsapp
	install -d -m 700 $(DESTDIR)/var/lib/pmsapp
	install -D -m 644 -t $(DESTDIR)/etc/systemd/system $(addprefix packaging/systemd/,$(UNITS))
	sed -i 's|/usr/local/bin/pmsapp|$(PREFIX)/bin/pmsapp|' $(addprefix $(DESTDIR)/etc/systemd/system/,$(UNITS))
	install -D -m 644 -t $(DESTDIR)/usr/share/doc/pmsapp docs/*.md docs/pmsapp.example.toml SECURITY.md
	test -e $(DESTDIR)/etc/pmsapp/pmsapp.toml || install -D -m 600 docs/pmsapp.example.toml $(DESTDIR)/etc/pmsapp/pmsapp.toml

# The Debian package for machines like this one, and the plugin for Proxmox, in bin/deb.
deb:
	@$(MORE_MEMORY) GO="$(GO)" NODE_ONLY=1 OUT=bin/deb packaging/debian/make

# Debian packages in bin/apt, which is an apt repository; KEY=name of a gpg key signs it. They are for machines like this one, unless
# ARCHS="amd64 arm64 armhf" names others. The container images of the node and of the CSI driver go to bin/container and bin/kubernetes,
# for all their architectures or for ARCHS. The same commit gives the same bytes.
ARCHS ?=
package:
	@GO="$(GO)" KEY="$(KEY)" packaging/debian/make $(ARCHS)
	@GO="$(GO)" packaging/container/make node $(ARCHS)
	@GO="$(GO)" packaging/container/make csi $(ARCHS)

# The appliance's images in bin/appliance: CONTRIBUTING.md. KIND=witness makes the small one with the third vote of a Proxmox cluster.
ARCH ?= amd64
KIND ?= appliance
appliance:
	@GO="$(GO)" packaging/image/make $(ARCH) $(KIND)

# All files of a release, in bin/release (root): CONTRIBUTING.md.
release:
	@.ci/deps "apt-ftparchive gpg mmdebstrap qemu-img sfdisk mke2fs mcopy grub-mkimage" "apt-utils gpg gpg-agent mmdebstrap qemu-utils fdisk e2fsprogs mtools grub-common"
	@GO="$(GO)" KEY="$(KEY)" packaging/release/make $(ARCHS)

# Three nodes on 127.0.0.1 to 127.0.0.3; the leader is killed while a LUN is written and files are copied into a share. ONCE=1, IMAGE=path and DATA=dir are pmsapp demo's.
demo:
	@echo "Compiling pmsapp. The first time, Go downloads its modules, and all this takes several minutes."
	$(MORE_MEMORY) $(GO) build -o bin/pmsapp ./cmd/pmsapp
	@bin/pmsapp demo

deps:
	@.ci/deps "$(TOOLS)" "$(PACKAGES)" minio=minio-server pwsh=powershell

# The gate needs no container runtime.
deps-compose:
	@.ci/deps "podman docker-compose crun catatonit" "podman docker-compose crun catatonit"

check: vet lint

format:
	@files=$$("$$($(GO) env GOROOT)/bin/gofmt" -l .) && test -z "$$files" || { echo "gofmt these files:" $$files; exit 1; }

vet: format
	$(MORE_MEMORY) $(GO) vet ./...
	$(GO) vet -tags figures ./systemtest/guest

# `go tool` ignores the compiler's flags in GOFLAGS, so it would compile the standard library once more.
lint:
	$(MORE_MEMORY) $(GO) run -modfile=internal/tools/go.mod honnef.co/go/tools/cmd/staticcheck ./...
	.ci/lint-scripts
	$(MORE_MEMORY) GO="$(GO)" .ci/api-diff

# Only the linker finds a nosplit stack that is too deep, and the depth depends on the architecture and on the flags.
SHIPPED_ARCHS := amd64 arm64 armhf
link:
	set -e; for arch in $(SHIPPED_ARCHS); do $(MORE_MEMORY) GO="$(GO)" packaging/compile $$arch cmd/pmsapp /dev/null; done

# Known vulnerabilities that the shipped programs can reach. It asks Go's database, or the copy at the URL VULNDB. That changes without
# a commit, so it is no part of the gate.
vulncheck:
	$(GO) run golang.org/x/vuln/cmd/govulncheck@v1.10.0 $(if $(VULNDB),-db $(VULNDB)) ./cmd/... ./plugin/vsphere/... ./packaging/...

# Fills the build cache for the race detector while the system tests wait. It has the flags of program.BuildRace.
race-build:
	$(MORE_MEMORY) CGO_ENABLED=1 $(GO) list -export -race -tags testing -gcflags=all=-dwarf=false ./cmd/pmsapp >/dev/null

# systemtest/runner/plan.go says which tests each of the following targets runs, and docs/dev/TESTING.md what they do.
RUN = GO="$(GO)" $(GO) run ./systemtest/runner

# This needs nothing but Go: no root, and no other program.
test:
	@$(RUN) $@

# The quick unit tests of the packages with uncommitted changes, or with changes since the commit BASE.
test-changed:
	@$(RUN) -base $(or $(BASE),HEAD) $@

# The merge gate (root): the linters, a fixed core, and tests for the paths that have changed since the commit BASE, or since the newest
# release. With AFTER=test it continues the last `make test`: it does not repeat what has run there, and reports on both.
gate: deps
	@STRICT=$(or $(STRICT),1) $(RUN) $(if $(AFTER),-after $(AFTER)) $(if $(BASE),-base $(BASE)) $@

# Prints which tests the changed paths add to the gate, and which ones exceed its budget.
gate-plan:
	@$(RUN) -dry-run $(if $(BASE),-base $(BASE)) gate

# Lists the times of the last `make test-all TURN=0`, or of the last run of STAGE, as the costs by which the gate chooses.
costs:
	@$(RUN) -update-costs $(or $(STAGE),test-all)

# Every test, with the cases of all turns (root). After an interruption the same command resumes. It takes AFTER, too.
test-all: deps deps-compose
	@STRICT=$(or $(STRICT),1) $(FULL) $(RUN) $(if $(AFTER),-after $(AFTER)) $@

# One stage. PACKAGE=dir takes only the tests of that directory.
stage:
	@$(RUN) $(if $(PACKAGE),-package $(PACKAGE)) "$(STAGE)"

test-packages simulation bites bites-simulated bites-real reworded race race-units race-soak:
	@$(RUN) $@

# These need root. GUESTS=n runs so many tests with Linux guests at a time; the default is 2.
test-long sites cheap stories guest image-test: deps
	@$(RUN) $@

compose: deps deps-compose
	@$(RUN) $@

# On a Proxmox host with the package pmsapp-proxmox (root): the tests of the storage plugin through the host's own PVE::Storage, with
# three nodes of pmsApp on 127.0.0.0/8. Their storage is never written to the host's configuration, and no other one is touched.
test-proxmox:
	@perl -MPVE::Storage -e 1 2>/dev/null || { echo "Perl has no PVE::Storage here. Run this on a Proxmox host: docs/dev/TESTING.md"; exit 1; }
	@perl -MPVE::Storage::Custom::PmsAppPlugin -e 1 2>/dev/null || { echo "First install the plugin: apt install ./pmsapp-proxmox_*_all.deb"; exit 1; }
	@STRICT=1 $(RUN) $@

# The CSI driver with Kubernetes, its sidecars and a kubelet in a guest, in a network of its own (root): docs/dev/TESTING.md.
# It installs what it needs. LOGS=dir keeps the logs, and ALL_PODS= runs the controllers outside the guest. Not a part of test-all.
ALL_PODS ?= 1
test-kubernetes:
	@.ci/deps "ip mmdebstrap mke2fs gcc patchelf" "iproute2 mmdebstrap e2fsprogs gcc libc6-dev patchelf"
	@programs=$$(GO="$(GO)" .ci/kubernetes) && cd systemtest/kubernetes && \
	  $(GO) test -vet=off -v -timeout 4h -kubernetes "$$programs" -logs "$(abspath $(LOGS))" $(if $(ALL_PODS),-all-pods)

# Linux guests with multipath and with NFS, over N leaders' deaths each.
guest-failovers: deps
	$(GO) test ./systemtest/guest -run '^TestGuest(Multipath|Share)$$' -timeout 0 -v -failovers $(N)

fuzz:
	@set -e; for p in $$($(GO) list ./...); do \
	  for f in $$($(GO) test -list '^Fuzz' $$p | grep '^Fuzz' || true); do \
	    echo "$$p $$f"; $(GO) test -run '^$$' -fuzz "^$$f$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 5x $$p; done; done

# Three daemons under load; each of N rounds kills, stops or hands over. KINDS=leader-killed,hand-over restricts them, SEED=n
# repeats their order, REPLICAS=3 is for a volume with three, MEMORY=1 for one of the durability memory, RAW=1 for pools on the disks
# themselves (kinds whose power fails), AWAY=2m is the longest absence, FOR=9m begins no round later, DIR=dir keeps the data.
# PROFILE=cheap runs the rounds of `make cheap` instead, and knows N, KINDS, SEED, FOR and DIR.
N ?= 100
soak:
ifeq ($(PROFILE),cheap)
	$(FRESH) $(GO) test ./systemtest/cheaphardware -count 1 -run '^TestSoakCheap$$' -timeout 0 -v -rounds $(N) -recovery 2m $(if $(KINDS),-kinds $(KINDS)) $(if $(FOR),-for $(FOR)) $(if $(DIR),-dir $(abspath $(DIR)))
else
	$(FRESH) $(GO) test ./systemtest/soak -count 1 -run '^TestSoak$$' -timeout 0 -v -rounds $(N) $(if $(KINDS),-kinds $(KINDS)) $(if $(REPLICAS),-replicas $(REPLICAS)) $(if $(MEMORY),-memory) $(if $(RAW),-raw) $(if $(AWAY),-away $(AWAY)) $(if $(FOR),-for $(FOR)) $(if $(DIR),-dir $(DIR))
endif

# Each single fault in each shape of cluster, with each leader (root). ONLY=pattern selects trials by their names.
FAULTS = $(GO) test -vet=off ./systemtest/locality -count 1 -timeout 0 -v -all
faults: deps
	$(FAULTS) -parallel 3 -run '^TestSingleFaults$$/($(ONLY))'

# The pauses of each row of docs/FAILOVER.md, in at least ten trials. RELEASE=commit measures that version instead, without the cuts
# and the failing disks, which stop the guests of older versions.
MEASURED = $(if $(RELEASE),^witness-(killed|paused|power|blackout|restarts),^(witness|cabled|three|two)-)
standstills: deps
	$(FAULTS) -parallel 3 -per-row 10 -pause 100ms -release '$(RELEASE)' -run '^TestSingleFaults$$/($(or $(ONLY),$(MEASURED)))'

# Slow disks and busy processors must cause no failover, for 30 minutes or FOR (root).
overload: deps
	$(GO) test ./systemtest/locality -count 1 -timeout 0 -v -run '^TestOverloadCausesNoFailover$$' -pause 25ms -overload $(or $(FOR),30m)

# A guest under QEMU migrates N times between two home addresses, while nodes fail (root).
migrations: deps
	$(FRESH) $(GO) test ./systemtest/locality -count 1 -run '^TestMigrations$$' -timeout 0 -v -migrations $(N)

# Hosts with reservations over N leaders killed under load.
reservations:
	$(GO) test ./systemtest/daemons -run '^TestReservations$$' -timeout 0 -v -failovers $(if $(filter command line environment,$(origin N)),$(N),50)

# Against Debian's tgtd, a plain file and a minimal server, in turn; see systemtest/bench/DESIGN.md. Nothing else should run on the machine.
bench: deps build
	$(GO) run ./systemtest/bench
	$(GO) run ./systemtest/bench -uncached
	$(GO) run ./systemtest/bench/floor
	$(GO) run ./systemtest/bench/floor -flush 2ms -size 134217728 -time 1s -rounds 10 -case write

# What the work of a real site costs, also with ten times the volumes, and the rates of its scattered writes (root).
bench-site: deps
	$(GO) test ./systemtest/bench/site -count 1 -timeout 0 -v -run '^TestSite$$' -volumes 60,600
	$(GO) test ./systemtest/bench/site -count 1 -timeout 0 -run '^$$' -bench ScatteredWrites -benchtime 1x

# The rate of pool extract beside dd, and its memory for a pool like those of bench-site.
bench-extract:
	$(GO) test ./appliance/storage/offline -run '^$$' -bench ExtractRate -benchtime 5x
	$(GO) test ./appliance/storage/offline -timeout 0 -run '^$$' -bench ExtractMemory -benchtime 1x

# How many flushes of PostgreSQL wait for old bytes after a snapshot (root).
bench-database:
	@.ci/deps "pgbench" "postgresql"
	PATH="$$(ls -d /usr/lib/postgresql/*/bin | tail -1):$$PATH" $(GO) run ./systemtest/bench/database

# Flushes, bytes and rates on emulated consumer disks, with flushes of 5 and of 1 ms (root).
bench-consumer: deps build
	$(GO) run ./systemtest/bench/consumer
	$(GO) run ./systemtest/bench/consumer -flush 1ms -case rates

# Each kind of background task beside its floor (root). CASE=consumer/dense/flatten measures only that.
bench-tasks:
	@.ci/deps "qemu-img" "qemu-utils qemu-block-extra"
	$(GO) test ./systemtest/bench/tasks -count 1 -timeout 0 -run '^$$' -bench 'Tasks/$(CASE)' -benchtime 1x

# Rollbacks and the deletion of an image in a pool that is 70 % full (root). CASE=deletion measures only that.
bench-full-pool: build
	$(GO) run ./systemtest/bench/fullpool $(if $(CASE),-case $(CASE))

# A LUN beside an image of Debian's Ceph, in turn, by QEMU's own drivers. FLUSH=5ms uses consumer disks (root).
bench-ceph: build
	@.ci/deps "ceph ceph-mon ceph-osd monmaptool rbd qemu-img gcc" "ceph-mon ceph-osd ceph-common qemu-utils qemu-block-extra gcc libc6-dev"
	$(GO) run ./systemtest/bench/ceph $(if $(FLUSH),-flush $(FLUSH))

# A share beside the kernel's nfsd with Linux' client on consumer disks (root), and beside Debian's nfs-ganesha, in turn.
bench-nfs: deps build
	$(GO) test -tags figures ./systemtest/guest -count 1 -run '^TestFileWork$$' -timeout 30m -v
	@.ci/deps "ganesha.nfsd rpcbind" "nfs-ganesha nfs-ganesha-vfs rpcbind"
	$(GO) run ./systemtest/bench/nfs

# Backups beside Debian's restic, and to a far bucket. ROWS=guest,limit measures only these rows.
bench-backup: build
	@.ci/deps "restic" "restic" minio=minio-server
	$(GO) run ./systemtest/bench/backup $(if $(ROWS),-rows $(ROWS))

# A LUN whose nodes and hosts are on machines of their own, with the round trips and rates of real networks (root).
bench-net: build
	@.ci/deps "ip" "iproute2"
	$(GO) run ./systemtest/bench/net

# Runs, promotions and a failback of a standby site, with 30 ms between the sites (root).
bench-standby:
	@.ci/deps "ip nft" "iproute2 nftables"
	$(GO) test ./systemtest/standby -count 1 -timeout 0 -v -run '^TestStandbyFigures$$' -figures

# The import of a thin image of 1 TiB, beside qemu-img. DATA=10 gives it 10 GiB of data instead of one.
bench-import: build
	@.ci/deps "qemu-img qemu-nbd" "qemu-utils qemu-block-extra"
	$(GO) run ./systemtest/bench/diskimport $(if $(DATA),-data $(DATA))

# fio in a Linux guest, on a LUN of pmsApp and on LUNs of DRBD and md (root).
bench-guest: deps
	$(GO) test -tags figures ./systemtest/guest -run '^TestPeers$$' -timeout 30m -v

# The simulation with fresh seeds until one fails (told after each 1,000) or it is stopped.
sim:
	$(FRESH) $(GO) test ./systemtest/sim -run '^TestForever$$' -timeout 0 -v -forever

# The memory of 1 TiB of sparse volumes, and what 1,000 volumes, or 1,000,000 files in a share, add to a take-over.
scale: build
	$(GO) run ./systemtest/bench/scale
