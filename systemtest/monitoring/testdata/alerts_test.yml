# promtool runs these tests. They say which alerts fire, and which do not, when something happens to a cluster of three
# nodes.
rule_files:
  - alerts.yml
evaluation_interval: 30s
tests:
  - name: a node restarts within a minute, and the leader changes once
    interval: 30s
    input_series:
      - {series: 'pmsapp_node_up{node="n1"}', values: '1 1 0 0 1x40'}
      - {series: 'pmsapp_node_leads{node="n2"}', values: '0 0 1x42'}
      - {series: 'pmsapp_node_leads{node="n1"}', values: '1 1 _ _ 0x40'}
      - {series: 'pmsapp_epoch{node="n2"}', values: '7 7 8x42'}
      - {series: 'pmsapp_cluster_votes', values: '3 3 2 2 3x40'}
      - {series: 'pmsapp_cluster_votes_needed', values: '2x44'}
      - {series: 'pmsapp_volume_served{volume="vm1"}', values: '1x44'}
      - {series: 'pmsapp_volume_replicas_wanted{volume="vm1"}', values: '2x44'}
      - {series: 'pmsapp_volume_replicas_in_sync{volume="vm1"}', values: '2 2 1 1 1 1 2x38'}
      - {series: 'pmsapp_volume_resync_left_bytes{volume="vm1"}', values: '0 0 0 0 900 400 0x38'}
    alert_rule_test:
      - {eval_time: 1m, alertname: PmsappNodeDown}
      - {eval_time: 2m, alertname: PmsappNodeDown}
      - {eval_time: 2m, alertname: PmsappNoLeader}
      - {eval_time: 2m, alertname: PmsappVotesAtMinimum}
      - {eval_time: 3m, alertname: PmsappReplicaMissing}
      - {eval_time: 10m, alertname: PmsappResyncStands}
      - {eval_time: 10m, alertname: PmsappLeaderChanges}
  - name: a node is away during its maintenance
    interval: 30s
    input_series:
      - {series: 'pmsapp_node_up{node="n1"}', values: '1 0x60'}
      - {series: 'pmsapp_node_maintenance{node="n1"}', values: '1x61'}
      - {series: 'pmsapp_cluster_votes', values: '3 2x60'}
      - {series: 'pmsapp_cluster_votes_needed', values: '2x61'}
      - {series: 'pmsapp_volume_replicas_wanted{volume="vm1"}', values: '2x61'}
      - {series: 'pmsapp_volume_replicas_in_sync{volume="vm1"}', values: '2 1x60'}
    alert_rule_test:
      - {eval_time: 20m, alertname: PmsappNodeDown}
      - {eval_time: 20m, alertname: PmsappVotesAtMinimum}
      - {eval_time: 20m, alertname: PmsappReplicaMissing}
  - name: a node stays away
    interval: 30s
    input_series:
      - {series: 'pmsapp_node_up{node="n1"}', values: '1 0x60'}
      - {series: 'pmsapp_volume_replicas_wanted{volume="vm1"}', values: '2x60'}
      - {series: 'pmsapp_volume_replicas_in_sync{volume="vm1"}', values: '2 1x60'}
    alert_rule_test:
      - eval_time: 7m
        alertname: PmsappNodeDown
        exp_alerts:
          - exp_labels: {severity: warning, node: n1}
            exp_annotations: {summary: node n1 is offline, action: look at the machine and its network}
      - eval_time: 20m
        alertname: PmsappReplicaMissing
        exp_alerts:
          - exp_labels: {severity: warning, volume: vm1}
            exp_annotations:
              summary: volume vm1 is degraded, with too few replicas in sync
              action: pmsapp volume show vm1 shows which, and how far its resync is
  - name: the leader changes each minute
    interval: 30s
    input_series:
      - {series: 'pmsapp_epoch{node="n1"}', values: '1 1 2 2 3 3 4 4 5 5 6x20'}
    alert_rule_test:
      - eval_time: 5m
        alertname: PmsappLeaderChanges
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: the leader changes again and again
              action: look at the network between the nodes, and at the disk of their state directories
  - name: nobody leads
    interval: 30s
    input_series:
      - {series: 'pmsapp_node_leads{node="n1"}', values: '0x20'}
      - {series: 'pmsapp_node_leads{node="n2"}', values: '0x20'}
    alert_rule_test:
      - eval_time: 2m
        alertname: PmsappNoLeader
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: no quorum; hosts' I/O is paused
              action: bring nodes back; pmsapp status on any node shows how many votes are needed
  - name: a pool fills
    interval: 30s
    input_series:
      - {series: 'pmsapp_pool_size_bytes{node="n1",pool="/p"}', values: '1000x60'}
      - {series: 'pmsapp_pool_free_bytes{node="n1",pool="/p"}', values: '500 150x30 80x30'}
    alert_rule_test:
      - {eval_time: 8m, alertname: PmsappPoolFull}
      - eval_time: 8m
        alertname: PmsappPoolFilling
        exp_alerts:
          - exp_labels: {severity: warning, node: n1, pool: /p}
            exp_annotations:
              summary: pool /p of node n1 has 15% free
              action: add a pool, or delete volumes and purge the trash
      - eval_time: 25m
        alertname: PmsappPoolFull
        exp_alerts:
          - exp_labels: {severity: critical, node: n1, pool: /p}
            exp_annotations:
              summary: pool /p of node n1 has 8% free
              action: free some space now; when it is full, guests' writes fail
  - name: a pool fills
    interval: 1m
    input_series:
      - {series: 'pmsapp_warning{kind="pool-fills"}', values: '1x70'}
    alert_rule_test:
      - {eval_time: 50m, alertname: PmsappPoolFills}
      - eval_time: 65m
        alertname: PmsappPoolFills
        exp_alerts:
          - exp_labels: {severity: warning, kind: pool-fills}
            exp_annotations:
              summary: at its usual pace a pool is full within two weeks
              action: pmsapp pool list shows which; add a pool, or move or delete volumes
  - name: all nodes are away, or refuse the token, so that no metric of pmsApp is left
    interval: 30s
    input_series:
      - {series: 'up{job="pmsapp",instance="n1"}', values: '1x3 0x60'}
      - {series: 'up{job="pmsapp",instance="n2"}', values: '1x3 0x60'}
      - {series: 'pmsapp_build_info{job="pmsapp",instance="n1"}', values: '1x3 stale'}
      - {series: 'pmsapp_node_leads{job="pmsapp",instance="n1",node="n1"}', values: '1x3 stale'}
      - {series: 'pmsapp_volume_served{job="pmsapp",instance="n1",volume="vm1"}', values: '1x3 stale'}
      - {series: 'pmsapp_node_up{job="pmsapp",instance="n1",node="n2"}', values: '1x3 stale'}
    alert_rule_test:
      - {eval_time: 2m, alertname: PmsappNoAnswer}
      - eval_time: 25m
        alertname: PmsappNoAnswer
        exp_alerts:
          - exp_labels: {severity: critical, job: pmsapp}
            exp_annotations:
              summary: no node answers Prometheus; the whole cluster may be down
              action: look at the nodes and at the network; if they are healthy, at the token that Prometheus uses
    promql_expr_test: # nothing else repeats it
      - {expr: count(ALERTS), eval_time: 25m, exp_samples: [{labels: '{}', value: 1}]}
  - name: Prometheus has another name for the only cluster, and it is gone
    interval: 30s
    input_series:
      - {series: 'up{job="storage",instance="n1"}', values: '1x3 0x60'}
      - {series: 'pmsapp_build_info{job="storage",instance="n1"}', values: '1x3 stale'}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="PmsappNoAnswer",alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{}', value: 1}]}
  - name: one of two clusters has no leader, and a third one is gone
    interval: 30s
    input_series:
      - {series: 'pmsapp_node_leads{job="pmsapp-east",node="n1"}', values: '0x60'}
      - {series: 'pmsapp_node_leads{job="pmsapp-west",node="m1"}', values: '1x60'}
      - {series: 'up{job="pmsapp-east"}', values: '1x60'}
      - {series: 'up{job="pmsapp-west"}', values: '1x60'}
      - {series: 'up{job="pmsapp-north"}', values: '0x60'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 25m
        exp_samples:
          - {labels: 'ALERTS{alertname="PmsappNoLeader",alertstate="firing",job="pmsapp-east",severity="critical"}', value: 1}
          - {labels: 'ALERTS{alertname="PmsappNoAnswer",alertstate="firing",job="pmsapp-north",severity="critical"}', value: 1}
  - name: another node leads after 12 minutes, and for a minute nobody tells of the cluster
    interval: 30s
    input_series:
      - {series: 'pmsapp_volume_replicas_wanted{volume="vm1",instance="n1"}', values: '2x23 stale'}
      - {series: 'pmsapp_volume_replicas_in_sync{volume="vm1",instance="n1"}', values: '1x23 stale'}
      - {series: 'pmsapp_volume_replicas_wanted{volume="vm1",instance="n2"}', values: '_x25 2x60'}
      - {series: 'pmsapp_volume_replicas_in_sync{volume="vm1",instance="n2"}', values: '_x25 1x20 2x40'}
      - {series: 'pmsapp_node_up{node="n3",instance="n1"}', values: '_x18 0x5 stale'}
      - {series: 'pmsapp_node_up{node="n3",instance="n2"}', values: '_x25 0x60'}
    alert_rule_test:
      - {eval_time: 14m, alertname: PmsappReplicaMissing}
      - eval_time: 16m
        alertname: PmsappReplicaMissing
        exp_alerts: &missing
          - exp_labels: {severity: warning, volume: vm1}
            exp_annotations:
              summary: volume vm1 is degraded, with too few replicas in sync
              action: pmsapp volume show vm1 shows which, and how far its resync is
      - {eval_time: 22m, alertname: PmsappReplicaMissing, exp_alerts: *missing}
      - {eval_time: 25m, alertname: PmsappReplicaMissing}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="PmsappNodeDown",alertstate="firing"})', eval_time: 15m, exp_samples: [{labels: '{}', value: 1}]}
  - name: a pool fails, of which its node and the leader tell; a volume's I/O is held
    interval: 30s
    input_series:
      - {series: 'pmsapp_build_info{instance="n1"}', values: '1x20'}
      - {series: 'pmsapp_pool_up{node="n1",pool="/p",instance="n1"}', values: '0x20'}
      - {series: 'pmsapp_pool_up{node="n1",pool="/p",instance="n2"}', values: '0x20'}
      - {series: 'pmsapp_volume_served{volume="vm1",instance="n2"}', values: '1x20'}
      - {series: 'pmsapp_volume_held{volume="vm1",instance="n2"}', values: '1x20'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 5m
        exp_samples:
          - {labels: 'ALERTS{alertname="PmsappPoolDown",alertstate="firing",node="n1",pool="/p",severity="critical"}', value: 1}
          - {labels: 'ALERTS{alertname="PmsappVolumeNotServed",alertstate="firing",severity="critical",volume="vm1"}', value: 1}
  - name: backups are overdue, one has failed its check, and a repository is away for some minutes
    interval: 30s
    input_series:
      - {series: 'pmsapp_build_info{instance="n1"}', values: '1x80'}
      - {series: 'pmsapp_warning{kind="backup-overdue",instance="n1"}', values: '1x80'}
      - {series: 'pmsapp_warning{kind="backup-check",instance="n1"}', values: '1x80'}
      - {series: 'pmsapp_warning{kind="backup-missing",instance="n1"}', values: '1x80'}
      - {series: 'pmsapp_warning{kind="repository",instance="n1"}', values: '_x50 1x30'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing",alertname=~"PmsappBackups.*"}'
        eval_time: 35m
        exp_samples:
          - {labels: 'ALERTS{alertname="PmsappBackupsLate",alertstate="firing",kind="backup-overdue",severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="PmsappBackupsUnsafe",alertstate="firing",kind="backup-check",severity="critical"}', value: 1}
  - name: the first scrub of a volume is overdue; another volume was scrubbed long ago, and none is due
    interval: 30s
    input_series:
      - {series: 'pmsapp_volume_scrub_overdue{volume="vm1",instance="n1"}', values: '1x60 _x80'}
      - {series: 'pmsapp_volume_scrub_overdue{volume="vm1",instance="n2"}', values: '_x63 1x77'}
      - {series: 'pmsapp_volume_scrub_overdue{volume="vm2",instance="n2"}', values: '0x140'}
      - {series: 'pmsapp_volume_scrub_last_end_timestamp_seconds{volume="vm2",instance="n2"}', values: '-9000000x140'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing",alertname="PmsappScrubOverdue"}'
        eval_time: 65m
        exp_samples:
          - {labels: 'ALERTS{alertname="PmsappScrubOverdue",alertstate="firing",severity="info",volume="vm1"}', value: 1}
  - name: a standby is behind while the leader changes, both sites serve, and a planned move takes five minutes
    interval: 30s
    input_series:
      - {series: 'pmsapp_build_info{instance="n1"}', values: '1x80'}
      - {series: 'pmsapp_warning{kind="standby-behind",job="pmsapp-a",instance="n1"}', values: '1x33 _x47'}
      - {series: 'pmsapp_warning{kind="standby-behind",job="pmsapp-a",instance="n2"}', values: '_x36 1x44'}
      - {series: 'pmsapp_two_primaries{job="pmsapp-a",instance="n1"}', values: '0x80'}
      - {series: 'pmsapp_two_primaries{job="pmsapp-b",instance="n1"}', values: '1x80'}
      - {series: 'pmsapp_warning{kind="site-suspended",job="pmsapp-a",instance="n1"}', values: '_x30 1x10'}
      - {series: 'pmsapp_warning{kind="site-suspended",job="pmsapp-c",instance="n1"}', values: '1x80'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="PmsappStandbyBehind",alertstate="firing",job="pmsapp-a",severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="PmsappTwoPrimaries",alertstate="firing",job="pmsapp-b",severity="critical"}', value: 1}
          - {labels: 'ALERTS{alertname="PmsappSiteSuspended",alertstate="firing",job="pmsapp-c",severity="warning"}', value: 1}
  - name: data is lost, disks fail and a token expires while the leader changes; an admin deals with it after 20 minutes
    interval: 30s
    input_series:
      - {series: 'pmsapp_build_info{instance="n1"}', values: '1x80'}
      - {series: 'pmsapp_volume_unaccepted_loss_bytes{volume="vm1",instance="n1"}', values: '4096x17 _x63'}
      - {series: 'pmsapp_volume_unaccepted_loss_bytes{volume="vm1",instance="n2"}', values: '_x20 4096x20 0x40'}
      - {series: 'pmsapp_volume_unaccepted_loss_bytes{volume="accepted",instance="n2"}', values: '0x80'}
      - {series: 'pmsapp_volume_unreadable_bytes{volume="accepted",instance="n2"}', values: '4096x80'}
      - {series: 'pmsapp_warning{kind="snapshot-differs",instance="n2"}', values: '1x40 stale'}
      - {series: 'pmsapp_pool_failing{node="n1",pool="/p",instance="n2"}', values: '1x40 0x40'}
      - {series: 'pmsapp_pool_failing{node="n2",pool="/p",instance="n2"}', values: '0x80'}
      - {series: 'pmsapp_pool_repaired_bytes_total{node="n2",pool="/p",instance="n2"}', values: '0x5 4096x75'}
      - {series: 'pmsapp_disk_failing{node="n3",disk="sdb",instance="n3"}', values: '1x40 0x40'}
      - {series: 'pmsapp_credential_expiring{kind="token",name="proxmox",instance="n2"}', values: '1x40 0x40'}
      - {series: 'pmsapp_credential_expiring{kind="token",name="ci",instance="n2"}', values: '0x80'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 10m
        exp_samples:
          - {labels: 'ALERTS{alertname="PmsappDataUnreadable",alertstate="firing",severity="critical",volume="vm1"}', value: 1}
          - {labels: 'ALERTS{alertname="PmsappSnapshotDiffers",alertstate="firing",severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="PmsappDiskFailing",alertstate="firing",node="n1",pool="/p",severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="PmsappDiskFailing",alertstate="firing",disk="sdb",node="n3",severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="PmsappCredentialExpiring",alertstate="firing",kind="token",name="proxmox",severity="warning"}', value: 1}
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 25m
        exp_samples: []
