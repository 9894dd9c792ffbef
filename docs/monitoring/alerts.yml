# Alert rules for Prometheus. The waits are such that a node that restarts pages nobody.
#
# Each cluster has a job of its own, whose name begins with pmsapp: with several clusters for example pmsapp-east and
# pmsapp-west. The leader alone tells of volumes, votes and nodes, so the rules leave the label instance out: an alert
# goes on when another node leads. last_over_time(...[3m:15s]) bridges the minutes in which no leader was asked.
groups:
  - name: pmsapp
    rules:
      - alert: PmsappNoLeader
        expr: max by (job) (pmsapp_node_leads) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: no quorum; hosts' I/O is paused
          action: bring nodes back; pmsapp status on any node shows how many votes are needed
      - alert: PmsappNoAnswer
        expr: |
          max by (job) (up{job=~"pmsapp.*"}) == 0
          or absent(pmsapp_build_info) unless on () up{job=~"pmsapp.*"}
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: no node answers Prometheus; the whole cluster may be down
          action: look at the nodes and at the network; if they are healthy, at the token that Prometheus uses
      - alert: PmsappVolumeNotServed
        expr: max by (job, volume) (pmsapp_volume_served) == 0 or max by (job, volume) (pmsapp_volume_held) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "volume {{ $labels.volume }} is unavailable"
          action: "pmsapp volume show {{ $labels.volume }} shows what it waits for"
      - alert: PmsappVotesAtMinimum
        expr: |
          last_over_time((
            max by (job) (pmsapp_cluster_votes - (pmsapp_cluster_votes_needed > 1))
          )[3m:15s]) <= 0
          unless on (job) last_over_time((max by (job) (pmsapp_node_maintenance))[3m:15s]) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: if one more node dies, service ends
          action: bring the offline nodes back, or add a witness
      - alert: PmsappReplicaMissing
        expr: |
          last_over_time((
            max by (job, volume) (pmsapp_volume_replicas_wanted - pmsapp_volume_replicas_in_sync)
          )[3m:15s]) > 0
          unless on (job) last_over_time((max by (job) (pmsapp_node_maintenance))[3m:15s]) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "volume {{ $labels.volume }} is degraded, with too few replicas in sync"
          action: "pmsapp volume show {{ $labels.volume }} shows which, and how far its resync is"
      - alert: PmsappResyncStands
        expr: |
          last_over_time((max by (job, volume) (pmsapp_volume_resync_left_bytes))[3m:15s]) > 0
          and changes((max by (job, volume) (pmsapp_volume_resync_left_bytes))[10m:30s]) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "a resync of volume {{ $labels.volume }} does not go on"
          action: pmsapp event list shows why
      - alert: PmsappNodeDown
        expr: |
          last_over_time((max by (job, node) (pmsapp_node_up))[3m:15s]) == 0
          unless on (job, node) last_over_time((max by (job, node) (pmsapp_node_maintenance))[3m:15s]) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "node {{ $labels.node }} is offline"
          action: look at the machine and its network
      - alert: PmsappPoolDown
        expr: |
          min by (job, node, pool) (pmsapp_pool_up) == 0
          unless on (job, node) max by (job, node) (pmsapp_node_up) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "pool {{ $labels.pool }} of node {{ $labels.node }} does not work"
          action: look at its disk; pmsapp pool list has the reason
      - alert: PmsappPoolFilling
        expr: min by (job, node, pool) (pmsapp_pool_free_bytes / pmsapp_pool_size_bytes) < 0.2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "pool {{ $labels.pool }} of node {{ $labels.node }} has {{ $value | humanizePercentage }} free"
          action: add a pool, or delete volumes and purge the trash
      - alert: PmsappPoolFills
        expr: last_over_time((max by (job, kind) (pmsapp_warning{kind="pool-fills"}))[3m:15s]) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: at its usual pace a pool is full within two weeks
          action: pmsapp pool list shows which; add a pool, or move or delete volumes
      - alert: PmsappPoolFull
        expr: min by (job, node, pool) (pmsapp_pool_free_bytes / pmsapp_pool_size_bytes) < 0.1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "pool {{ $labels.pool }} of node {{ $labels.node }} has {{ $value | humanizePercentage }} free"
          action: free some space now; when it is full, guests' writes fail
      - alert: PmsappLeaderChanges
        expr: changes((max by (job) (pmsapp_epoch))[15m:30s]) > 3
        labels: {severity: warning}
        annotations:
          summary: the leader changes again and again
          action: look at the network between the nodes, and at the disk of their state directories
      - alert: PmsappVirtualAddressUnbound
        expr: max by (job) (pmsapp_virtual_address_bound) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: the leader does not hold the virtual address; hosts that use it see nothing
          action: pmsapp status shows why
      - alert: PmsappScrubOverdue
        expr: last_over_time((max by (job, volume) (pmsapp_volume_scrub_overdue))[3m:15s]) > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "the scrub of volume {{ $labels.volume }} is overdue"
          action: "pmsapp volume scrub {{ $labels.volume }}"
      - alert: PmsappBackupsLate
        expr: |
          last_over_time((
            max by (job, kind) (pmsapp_warning{kind=~"backup-overdue|backup-fails|repository|repository-cleaning"})
          )[3m:15s]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "backups are late, or jobs in a repository fail ({{ $labels.kind }})"
          action: pmsapp status shows which, and why
      - alert: PmsappBackupsUnsafe
        expr: |
          last_over_time((
            max by (job, kind) (pmsapp_warning{kind=~"backup-(check|damaged)|repository-(writer|lock|sheet)"})
          )[3m:15s]) > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "backups may not be there when they are needed ({{ $labels.kind }})"
          action: pmsapp status shows which, and what to do
      - alert: PmsappStandbyBehind
        expr: last_over_time((max by (job) (pmsapp_warning{kind="standby-behind"}))[3m:15s]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: the standby site has no recent recovery point
          action: pmsapp standby show at the standby shows why; check its free space and the VPN
      - alert: PmsappTwoPrimaries
        expr: last_over_time((max by (job) (pmsapp_two_primaries))[3m:15s]) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: hosts can write to the same volumes at both sites
          action: stop the guests at one site, and pair it as the standby of the other
      - alert: PmsappSiteSuspended
        expr: last_over_time((max by (job) (pmsapp_warning{kind="site-suspended"}))[3m:15s]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: no host can use the paired volumes at this site
          action: pmsapp standby show shows what the site waits for
      - alert: PmsappDataUnreadable
        expr: last_over_time((max by (job, volume) (pmsapp_volume_unaccepted_loss_bytes))[3m:15s]) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "no replica can read some data of volume {{ $labels.volume }}, or of its snapshots"
          action: "pmsapp volume show {{ $labels.volume }} shows what; restore it, or accept the loss"
      - alert: PmsappSnapshotDiffers
        expr: last_over_time((max by (job) (pmsapp_warning{kind="snapshot-differs"}))[3m:15s]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: the replicas of a snapshot differ
          action: pmsapp status shows which; delete it, and test the nodes' memory
      - alert: PmsappDiskFailing
        expr: |
          last_over_time((max by (job, node, pool) (pmsapp_pool_failing))[3m:15s]) > 0
          or max by (job, node, disk) (pmsapp_disk_failing) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pool }}{{ $labels.disk }} of node {{ $labels.node }} is failing"
          action: pmsapp status shows why, and how to replace it
      - alert: PmsappCredentialExpiring
        expr: last_over_time((max by (job, kind, name) (pmsapp_credential_expiring))[3m:15s]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the {{ $labels.kind }} {{ $labels.name }} expires soon, or has expired"
          action: pmsapp status shows when, and how to renew it
