# Alerts for Constellation. One scrape job is one cluster. alerts.md says what to do about each.
groups:
  - name: constellation
    rules:
      - alert: ConstellationNoMetrics
        expr: absent(constellation_raft_has_leader)
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: No agent can be scraped.
          description: 'Prometheus has no metrics of any agent, so the other alerts are blind.'
          runbook: docs/operations/monitoring/alerts.md#constellationnometrics
      - alert: ConstellationAgentDown
        expr: up{job=~"constellation.*"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: An agent cannot be scraped.
          description: '{{ $labels.instance }} does not answer Prometheus.'
          runbook: docs/operations/monitoring/alerts.md#constellationagentdown
      - alert: ConstellationNoLeader
        expr: max by (job) (constellation_raft_has_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The cluster has no leader.
          description: 'No node of {{ $labels.job }} knows a leader. Writes, locks and leases wait.'
          runbook: docs/operations/monitoring/alerts.md#constellationnoleader
      - alert: ConstellationNodeCutOff
        expr: constellation_raft_has_leader == 0 and on (job) max by (job) (constellation_raft_has_leader) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A node does not reach the leader.
          description: '{{ $labels.node }} knows no leader, but other nodes do.'
          runbook: docs/operations/monitoring/alerts.md#constellationnodecutoff
      - alert: ConstellationLeaderChanges
        expr: sum by (job) (increase(constellation_raft_elections_won_total[15m])) >= 4
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Leadership does not settle.
          description: '{{ $labels.job }} has had four or more new leaders in 15 minutes.'
          runbook: docs/operations/monitoring/alerts.md#constellationleaderchanges
      - alert: ConstellationHostFailed
        expr: max by (job) (constellation_swim_members{status="failed"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A host has failed.
          description: 'Failed hosts in {{ $labels.job }}: {{ $value }}.'
          runbook: docs/operations/monitoring/alerts.md#constellationhostfailed
      - alert: ConstellationNodeBehind
        expr: constellation_raft_apply_lag > 1000 or constellation_feed_lag_entries > 1000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A node is behind.
          description: '{{ $labels.node }} has {{ $value }} entries to apply.'
          runbook: docs/operations/monitoring/alerts.md#constellationnodebehind
      - alert: ConstellationPeerBehind
        expr: constellation_raft_peer_lag > 1000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: A peer lacks entries of the log.
          description: '{{ $labels.peer }} is {{ $value }} entries behind {{ $labels.node }}.'
          runbook: docs/operations/monitoring/alerts.md#constellationpeerbehind
      - alert: ConstellationDiskFull
        expr: constellation_raft_disk_full == 1
        labels: { severity: critical }
        annotations:
          summary: The disk of a node is full.
          description: '{{ $labels.node }} cannot write its log.'
          runbook: docs/operations/monitoring/alerts.md#constellationdiskfull
      - alert: ConstellationDiskSlow
        expr: histogram_quantile(0.99, rate(constellation_raft_fsync_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The disk of a node is slow.
          description: 'More than 1 % of the synced writes of {{ $labels.node }} take over 0.5 s.'
          runbook: docs/operations/monitoring/alerts.md#constellationdiskslow
      - alert: ConstellationStoreFilling
        expr: max by (job) (constellation_kv_usage_ratio) > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The store is nearly full.
          description: 'The store of {{ $labels.job }} is above 80 % of its bound.'
          runbook: docs/operations/monitoring/alerts.md#constellationstorefilling
      - alert: ConstellationBackupOld
        expr: |-
          time() - (constellation_backup_last_success_timestamp_seconds > 0) > 26 * 3600
          or (constellation_backup_last_success_timestamp_seconds == 0 and ignoring (result) constellation_backup_runs_total{result="failed"} > 0)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: A node has no recent backup.
          description: 'The scheduled snapshots of {{ $labels.node }} have not succeeded for 26 hours, or not since its start.'
          runbook: docs/operations/monitoring/alerts.md#constellationbackupold
      - alert: ConstellationProjectBackupOverdue
        expr: min by (job, project) (constellation_project_backup_overdue_seconds) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: A scheduled backup or verification has not succeeded.
          description: 'A backup or verification{{ with $labels.project }} of {{ . }}{{ end }} is {{ $value | humanizeDuration }} overdue.'
          runbook: docs/operations/monitoring/alerts.md#constellationprojectbackupoverdue
      - alert: ConstellationCatalogDiffers
        expr: |-
          count by (job) (count_values by (job) ("digest", constellation_catalog_digest)) > 1
          and on (job) min by (job) (changes(constellation_catalog_digest[2m])) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Nodes have different catalogs.
          description: 'The nodes of {{ $labels.job }} do not agree on what runs where.'
          runbook: docs/operations/monitoring/alerts.md#constellationcatalogdiffers
      - alert: ConstellationServiceDown
        expr: min by (job) (constellation_catalog_services_down) > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: A service has no usable instance.
          description: 'Services of {{ $labels.job }} without a usable instance: {{ $value }}.'
          runbook: docs/operations/monitoring/alerts.md#constellationservicedown
      - alert: ConstellationRouteProblems
        expr: max by (job) (constellation_traefik_document_items{kind="problems"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Some labels do not become routes.
          description: 'Problems in the Traefik document of {{ $labels.job }}: {{ $value }}.'
          runbook: docs/operations/monitoring/alerts.md#constellationrouteproblems
      - alert: ConstellationDockerGone
        expr: constellation_docker_connected == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A Docker engine does not answer.
          description: '{{ $labels.node }} does not see changes of its containers.'
          runbook: docs/operations/monitoring/alerts.md#constellationdockergone
      - alert: ConstellationAddressUnheld
        expr: |-
          count by (job, address) (constellation_lb_address)
          unless count by (job, address) (constellation_lb_address{state="here"} == 1)
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: No host has a floating address.
          description: 'No scraped node has {{ $labels.address }}.'
          runbook: docs/operations/monitoring/alerts.md#constellationaddressunheld
      - alert: ConstellationPublicDnsBehind
        expr: |-
          max by (job, zone) (max_over_time(constellation_public_dns_in_sync[1h]))
          unless max by (job, zone) (constellation_public_dns_in_sync) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A public zone is not in sync.
          description: '{{ $labels.zone }} does not have the wanted records, or has lost its writer.'
          runbook: docs/operations/monitoring/alerts.md#constellationpublicdnsbehind
      - alert: ConstellationCertificateExpires
        expr: |-
          constellation_tls_certificate_expiry_timestamp_seconds{source="files"} - time() < 7 * 86400
          or constellation_tls_certificate_expiry_timestamp_seconds{source="cluster"} - time() < 12 * 3600
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: A certificate is about to expire.
          description: 'The certificate of {{ $labels.node }} is missing, or has not been renewed in time.'
          runbook: docs/operations/monitoring/alerts.md#constellationcertificateexpires
      - alert: ConstellationSiteCertificateEnds
        expr: |-
          max by (job, certificate) (
            constellation_certificates_not_after_timestamp_seconds - time()
            < clamp_max((constellation_certificates_not_after_timestamp_seconds - constellation_certificates_not_before_timestamp_seconds) / 6, 20 * 86400)
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A certificate for visitors is about to expire.
          description: '{{ $labels.certificate }} has less than a sixth of its lifetime left.'
          runbook: docs/operations/monitoring/alerts.md#constellationsitecertificateends
      - alert: ConstellationSiteCertificateExpired
        expr: max by (job, certificate) (constellation_certificates_not_after_timestamp_seconds) < time()
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A certificate for visitors has expired.
          description: '{{ $labels.certificate }} has expired, and no other has its names.'
          runbook: docs/operations/monitoring/alerts.md#constellationsitecertificateexpired
      - alert: ConstellationSiteCertificateMissing
        expr: min by (job) (constellation_certificates_missing) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: A wanted certificate is not there.
          description: 'Certificates that {{ $labels.job }} wants and does not have: {{ $value }}.'
          runbook: docs/operations/monitoring/alerts.md#constellationsitecertificatemissing
      - alert: ConstellationSiteCertificateNotServed
        expr: constellation_certificates_unserved_names > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A Traefik does not serve the certificates of the cluster.
          description: 'Names whose visitors get a warning on {{ $labels.node }}: {{ $value }}.'
          runbook: docs/operations/monitoring/alerts.md#constellationsitecertificatenotserved
      - alert: ConstellationAuditStopped
        expr: constellation_audit_stopped == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The audit log cannot be written.
          description: '{{ $labels.node }} refuses writes, or does not record them.'
          runbook: docs/operations/monitoring/alerts.md#constellationauditstopped
      - alert: ConstellationMessagesStuck
        expr: max by (job, receiver) (constellation_notify_failing) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Notifications do not reach a receiver.
          description: 'The receiver {{ $labels.receiver }} is failing or stopped.'
          runbook: docs/operations/monitoring/alerts.md#constellationmessagesstuck
      - alert: ConstellationClientsRefused
        expr: increase(constellation_http_connections_closed_total{reason="refused"}[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: A node turns HTTP clients away.
          description: '{{ $labels.node }} has too many connections.'
          runbook: docs/operations/monitoring/alerts.md#constellationclientsrefused
      - alert: ConstellationStrangerRefused
        expr: increase(constellation_mesh_refused_peers_total{reason!="full"}[10m]) > 0
        labels: { severity: info }
        annotations:
          summary: A node refuses a peer.
          description: '{{ $labels.node }} has refused connections: {{ $labels.reason }}.'
          runbook: docs/operations/monitoring/alerts.md#constellationstrangerrefused
