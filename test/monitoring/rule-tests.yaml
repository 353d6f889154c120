# For `promtool test rules`. In each test the alert must fire for the job constellation-ill, and for no other.
rule_files: [../../docs/operations/monitoring/rules.yaml]
evaluation_interval: 5m
tests:
  - interval: 1m
    input_series:
      - { series: 'up{job="constellation-well"}', values: 1x60 }
      - { series: 'up{job="constellation-ill"}', values: 0x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationAgentDown",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_raft_has_leader{job="constellation-well"}', values: 1x60 }
      - { series: 'constellation_raft_has_leader{job="constellation-ill"}', values: 0x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationNoLeader",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_raft_has_leader{job="constellation-well"}', values: 1x60 }
      - { series: 'constellation_raft_has_leader{job="constellation-ill"}', values: 0x60 }
      - { series: 'constellation_raft_has_leader{job="constellation-well",node="n2"}', values: 1x60 }
      - { series: 'constellation_raft_has_leader{job="constellation-ill",node="n2"}', values: 1x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationNodeCutOff",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_raft_elections_won_total{job="constellation-well"}', values: 0x29 2x30 }
      - { series: 'constellation_raft_elections_won_total{job="constellation-ill"}', values: 0+1x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationLeaderChanges",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_swim_members{job="constellation-well",status="failed"}', values: 0x37 1x3 0x20 }
      - { series: 'constellation_swim_members{job="constellation-ill",status="failed"}', values: 1x60 }
      - { series: 'constellation_swim_members{job="constellation-well",status="left"}', values: 1x60 }
      - { series: 'constellation_swim_members{job="constellation-ill",status="left"}', values: 1x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationHostFailed",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_feed_lag_entries{job="constellation-well"}', values: 900x60 }
      - { series: 'constellation_feed_lag_entries{job="constellation-ill"}', values: 2000x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationNodeBehind",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_raft_peer_lag{job="constellation-well",peer="p2"}', values: 900x60 }
      - { series: 'constellation_raft_peer_lag{job="constellation-ill",peer="p2"}', values: 2000x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationPeerBehind",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_raft_disk_full{job="constellation-well"}', values: 0x60 }
      - { series: 'constellation_raft_disk_full{job="constellation-ill"}', values: 1x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationDiskFull",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_raft_fsync_seconds_bucket{job="constellation-well",le="0.5"}', values: 0+999x60 }
      - { series: 'constellation_raft_fsync_seconds_bucket{job="constellation-ill",le="0.5"}', values: 0+900x60 }
      - { series: 'constellation_raft_fsync_seconds_bucket{job="constellation-well",le="1"}', values: 0+1000x60 }
      - { series: 'constellation_raft_fsync_seconds_bucket{job="constellation-ill",le="1"}', values: 0+1000x60 }
      - { series: 'constellation_raft_fsync_seconds_bucket{job="constellation-well",le="+Inf"}', values: 0+1000x60 }
      - { series: 'constellation_raft_fsync_seconds_bucket{job="constellation-ill",le="+Inf"}', values: 0+1000x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationDiskSlow",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_kv_usage_ratio{job="constellation-well"}', values: 0.7x60 }
      - { series: 'constellation_kv_usage_ratio{job="constellation-ill"}', values: 0.9x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationStoreFilling",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_backup_last_success_timestamp_seconds{job="constellation-well"}', values: 0x60 }
      - { series: 'constellation_backup_last_success_timestamp_seconds{job="constellation-ill"}', values: 0x60 }
      - { series: 'constellation_backup_runs_total{job="constellation-well",result="failed"}', values: 0x60 }
      - { series: 'constellation_backup_runs_total{job="constellation-ill",result="failed"}', values: 1x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationBackupOld",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_catalog_digest{job="constellation-well"}', values: 1+2x60 }
      - { series: 'constellation_catalog_digest{job="constellation-ill"}', values: 1x60 }
      - { series: 'constellation_catalog_digest{job="constellation-well",node="n2"}', values: 2+2x60 }
      - { series: 'constellation_catalog_digest{job="constellation-ill",node="n2"}', values: 2+2x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationCatalogDiffers",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_catalog_services_down{job="constellation-well"}', values: 0x60 }
      - { series: 'constellation_catalog_services_down{job="constellation-ill"}', values: 1x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationServiceDown",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_traefik_document_items{job="constellation-well",kind="problems"}', values: 0x60 }
      - { series: 'constellation_traefik_document_items{job="constellation-ill",kind="problems"}', values: 1x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationRouteProblems",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_docker_connected{job="constellation-well"}', values: 1x60 }
      - { series: 'constellation_docker_connected{job="constellation-ill"}', values: 0x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationDockerGone",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_lb_address{job="constellation-well",address="192.0.2.1",state="here"}', values: 1x60 }
      - { series: 'constellation_lb_address{job="constellation-ill",address="192.0.2.1",state="here"}', values: 0x60 }
      - { series: 'constellation_lb_address{job="constellation-well",address="192.0.2.1",state="unable"}', values: 0x60 }
      - { series: 'constellation_lb_address{job="constellation-ill",address="192.0.2.1",state="unable"}', values: 1x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationAddressUnheld",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_public_dns_in_sync{job="constellation-well",zone="example.com"}', values: 1x60 }
      - { series: 'constellation_public_dns_in_sync{job="constellation-ill",zone="example.com"}', values: 1x10 stale }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationPublicDnsBehind",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_tls_certificate_expiry_timestamp_seconds{job="constellation-well",source="files"}', values: 9000000x60 }
      - { series: 'constellation_tls_certificate_expiry_timestamp_seconds{job="constellation-ill",source="files"}', values: 130000x60 }
      - { series: 'constellation_tls_certificate_expiry_timestamp_seconds{job="constellation-well",source="cluster"}', values: 130000x60 }
      - { series: 'constellation_tls_certificate_expiry_timestamp_seconds{job="constellation-ill",source="cluster"}', values: 130000x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationCertificateExpires",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_audit_stopped{job="constellation-well"}', values: 0x60 }
      - { series: 'constellation_audit_stopped{job="constellation-ill"}', values: 1x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationAuditStopped",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_notify_failing{job="constellation-well",receiver="ntfy"}', values: 0x60 }
      - { series: 'constellation_notify_failing{job="constellation-ill",receiver="ntfy"}', values: 1x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationMessagesStuck",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_http_connections_closed_total{job="constellation-well",reason="refused"}', values: 5x60 }
      - { series: 'constellation_http_connections_closed_total{job="constellation-ill",reason="refused"}', values: 0+1x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationClientsRefused",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_mesh_refused_peers_total{job="constellation-well",reason="full"}', values: 0+1x60 }
      - { series: 'constellation_mesh_refused_peers_total{job="constellation-ill",reason="full"}', values: 0+1x60 }
      - { series: 'constellation_mesh_refused_peers_total{job="constellation-well",reason="identity_in_use"}', values: 5x60 }
      - { series: 'constellation_mesh_refused_peers_total{job="constellation-ill",reason="identity_in_use"}', values: 0+1x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationStrangerRefused",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_project_backup_overdue_seconds{job="constellation-well"}', values: 0x60 }
      - { series: 'constellation_project_backup_overdue_seconds{job="constellation-ill"}', values: 7300+60x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationProjectBackupOverdue",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 4m
    input_series:
      - { series: 'constellation_backup_last_success_timestamp_seconds{job="constellation-well"}', values: 9000x410 }
      - { series: 'constellation_backup_last_success_timestamp_seconds{job="constellation-ill"}', values: 1x410 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationBackupOld",alertstate="firing"})
        eval_time: 27h
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: constellation_raft_has_leader, values: 1x10 stale }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 10m, exp_samples: [] }
      - expr: count(ALERTS{alertname="ConstellationNoMetrics",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{}', value: 1 }]
  # Of 90 days 30 or 14 are left, of 160 hours 80 or 24, of ten years 100 days or 10. One of two minutes is renewed every minute.
  - interval: 1m
    input_series:
      - { series: 'constellation_certificates_not_before_timestamp_seconds{job="constellation-well",certificate="90d"}', values: '-5184000x60' }
      - { series: 'constellation_certificates_not_after_timestamp_seconds{job="constellation-well",certificate="90d"}', values: '2592000x60' }
      - { series: 'constellation_certificates_not_before_timestamp_seconds{job="constellation-well",certificate="160h"}', values: '-288000x60' }
      - { series: 'constellation_certificates_not_after_timestamp_seconds{job="constellation-well",certificate="160h"}', values: '288000x60' }
      - { series: 'constellation_certificates_not_before_timestamp_seconds{job="constellation-well",certificate="10y"}', values: '-306720000x60' }
      - { series: 'constellation_certificates_not_after_timestamp_seconds{job="constellation-well",certificate="10y"}', values: '8640000x60' }
      - { series: 'constellation_certificates_not_before_timestamp_seconds{job="constellation-well",certificate="2m"}', values: '-30+60x60' }
      - { series: 'constellation_certificates_not_after_timestamp_seconds{job="constellation-well",certificate="2m"}', values: '90+60x60' }
      - { series: 'constellation_certificates_not_before_timestamp_seconds{job="constellation-ill",certificate="90d"}', values: '-6566400x60' }
      - { series: 'constellation_certificates_not_after_timestamp_seconds{job="constellation-ill",certificate="90d"}', values: '1209600x60' }
      - { series: 'constellation_certificates_not_before_timestamp_seconds{job="constellation-ill",certificate="160h"}', values: '-489600x60' }
      - { series: 'constellation_certificates_not_after_timestamp_seconds{job="constellation-ill",certificate="160h"}', values: '86400x60' }
      - { series: 'constellation_certificates_not_before_timestamp_seconds{job="constellation-ill",certificate="10y"}', values: '-314496000x60' }
      - { series: 'constellation_certificates_not_after_timestamp_seconds{job="constellation-ill",certificate="10y"}', values: '864000x60' }
      - { series: 'constellation_certificates_not_before_timestamp_seconds{job="constellation-ill",certificate="2m"}', values: '0x60' }
      - { series: 'constellation_certificates_not_after_timestamp_seconds{job="constellation-ill",certificate="2m"}', values: '120x60' }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationSiteCertificateEnds",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 4 }]
      - expr: count by (job, certificate) (ALERTS{alertname="ConstellationSiteCertificateExpired",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill",certificate="2m"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'constellation_certificates_missing{job="constellation-well"}', values: 1x20 0x40 }
      - { series: 'constellation_certificates_missing{job="constellation-ill"}', values: 1x60 }
      - { series: 'constellation_certificates_unserved_names{job="constellation-well"}', values: 0x37 1x23 }
      - { series: 'constellation_certificates_unserved_names{job="constellation-ill"}', values: 2x60 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConstellationSiteCertificateMissing",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
      - expr: count by (job) (ALERTS{alertname="ConstellationSiteCertificateNotServed",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{job="constellation-ill"}', value: 1 }]
