# Alert rules for fleet. Load them with rule_files; `promtool check rules` and tests/lab check them.
groups:
  - name: fleet
    rules:
      - alert: FleetNoLeader
        expr: fleet_raft_has_leader == 0 and fleet_manager == 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} knows no leader"
          description: Nothing can be changed until a majority of the managers can be reached.
      - alert: FleetQuorumAtRisk
        expr: fleet_raft_leader == 1 and fleet_raft_voters > 1 and fleet_raft_voters_reachable <= floor(fleet_raft_voters / 2) + 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The cluster does not survive the loss of another manager
          description: The managers that can be reached are just enough for a majority.
      - alert: FleetLeaderChangesOften
        expr: increase(fleet_raft_leader_changes_total[15m]) > 6
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} reports frequent changes of the leader"
      - alert: FleetSlowDisk
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(fleet_raft_append_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Writes to the log are slow on {{ $labels.instance }}"
      - alert: FleetNodeDown
        expr: sum(fleet_nodes{state="down"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} nodes are down"
      - alert: FleetServiceIncomplete
        expr: fleet_service_replicas_running < fleet_service_replicas_desired
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.service }} runs fewer tasks than its replicas"
          description: "fleet diagnose {{ $labels.service }} says why."
      - alert: FleetBackupMissing
        expr: fleet_volume_backup_missing > 0
        labels: { severity: warning }
        annotations:
          summary: "Volume {{ $labels.volume }} has no current backup"
          description: "fleet doctor says why."
      - alert: FleetStackBackupMissing
        expr: fleet_stack_backup_missing > 0
        labels: { severity: warning }
        annotations:
          summary: "Stack {{ $labels.stack }} has no current backup"
          description: "fleet doctor says why."
      - alert: FleetRepoNotFollowed
        expr: fleet_repo_troubles > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Stacks do not follow the Git repository {{ $labels.repo }}"
          description: "fleet repo ls says why."
      - alert: FleetNoNodeFits
        expr: sum by (reason) (increase(fleet_scheduler_refusals_total[10m])) > 0 and on () sum(fleet_tasks{state="pending"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "No node fits the pending tasks: {{ $labels.reason }}"
      # Healthy nodes renew until a fifth of the life is left: shorten this for certificates of less than 35 days.
      - alert: FleetCertificateEnds
        expr: fleet_node_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        labels: { severity: warning }
        annotations:
          summary: "The certificate of {{ $labels.node }} expires within a week and was not renewed"
      - alert: FleetEngineFails
        expr: sum by (instance, operation) (rate(fleet_engine_operation_errors_total{operation!~"GET .*|POST /images/create"}[5m])) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The engine of {{ $labels.instance }} fails at {{ $labels.operation }}"
      - alert: FleetNetworkDrift
        expr: increase(fleet_network_drift_repaired_total[1h]) > 3
        labels: { severity: warning }
        annotations:
          summary: "Another program changes fleet's networks on {{ $labels.instance }}"
