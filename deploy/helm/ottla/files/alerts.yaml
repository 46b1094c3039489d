# Prometheus alert rules for Ottla. The chart and compose.monitoring.yaml both read this file, and any other Prometheus
# can too. docs/operate/alerts.md has the remedies, and the labels that the targets need.
#
# Every selector must contain ottla_cluster!="", which the chart narrows to its own release.
groups:
  - name: ottla
    rules:
      - alert: OttlaNoController
        expr: |-
          count by (ottla_cluster) (up{ottla_cluster!="", ottla_role="node"})
            unless on (ottla_cluster) kafka_controller_kafkacontroller_activecontrollercount{ottla_cluster!=""} == 1
          or max by (ottla_cluster) (absent(up{ottla_cluster!="", ottla_role="node"}))
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'No node reports that it is the active controller.'
          description: "Start the voters that `ottla cluster status` names. If most are gone for good, follow docs/operate/recovery.md."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlanocontroller'

      # A controller that is cut off keeps its last counts, so only the active one is believed.
      - alert: OttlaPartitionsOffline
        expr: |-
          max by (ottla_cluster) (
            kafka_controller_kafkacontroller_offlinepartitionscount{ottla_cluster!=""}
            and kafka_controller_kafkacontroller_activecontrollercount{ottla_cluster!=""} == 1
          ) > 0
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value }} partitions have no leader.'
          description: "Run `ottla cluster status`, and start a broker that has their replicas."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlapartitionsoffline'

      - alert: OttlaWritesFailing
        expr: |-
          kafka_server_replicamanager_underminisrpartitioncount{ottla_cluster!=""} > 0
          or ottla_node_problems{ottla_cluster!="", kind="commits-stalled"} > 0
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: 'Writes with acks=all fail or hang on {{ or $labels.pod $labels.instance }}.'
          description: "Run `ottla cluster status`, and bring the missing or slow replicas back."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlawritesfailing'

      - alert: OttlaDiskFull
        expr: |-
          ottla_log_dir_full{ottla_cluster!=""} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.directory }} on {{ or $labels.pod $labels.instance }} is full, and refuses producers.'
          description: "Enlarge the disk, delete records, or lower the retention."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottladiskfull'

      - alert: OttlaDiskFilling
        expr: |-
          ottla_log_dir_free_bytes{ottla_cluster!=""} / ottla_log_dir_total_bytes{ottla_cluster!=""} < 0.1
          or ottla_log_dir_free_bytes{ottla_cluster!=""} / ottla_log_dir_total_bytes{ottla_cluster!=""} < 0.3
            and predict_linear(ottla_log_dir_free_bytes{ottla_cluster!=""}[6h], 24 * 3600) < 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.directory }} on {{ or $labels.pod $labels.instance }} has {{ $value | humanizePercentage }} of its disk left.'
          description: "Enlarge the disk, lower the retention, or add a broker."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottladiskfilling'

      - alert: OttlaLogDirectoryOffline
        expr: |-
          ottla_log_dir_offline{ottla_cluster!=""} > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.directory }} on {{ or $labels.pod $labels.instance }} has failed or is missing.'
          description: "Repair or replace the disk, and restart the broker."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlalogdirectoryoffline'

      # Extra brokers stop with their node, and some of their ports may be unused.
      - alert: OttlaProcessDown
        expr: |-
          up{ottla_cluster!="", ottla_role=~"node|connect"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Prometheus cannot scrape {{ or $labels.pod $labels.instance }}.'
          description: "Read its log and start it. If it runs, read the error on Prometheus' targets page."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlaprocessdown'

      - alert: OttlaProcessRestarting
        expr: |-
          changes(process_start_time_seconds{ottla_cluster!="", ottla_role=~"node|connect"}[30m]) > 4
        labels: { severity: warning }
        annotations:
          summary: '{{ or $labels.pod $labels.instance }} has restarted {{ $value }} times in 30 minutes.'
          description: "Read the end of its previous log, and check its memory limit."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlaprocessrestarting'

      # During a rolling restart, some broker is nearly always away. The `unless` waits for its end, but not
      # for a node that keeps restarting.
      - alert: OttlaBrokerMissing
        expr: |-
          max by (ottla_cluster) (
            kafka_controller_kafkacontroller_fencedbrokercount{ottla_cluster!=""}
            and kafka_controller_kafkacontroller_activecontrollercount{ottla_cluster!=""} == 1
          ) > 0
          unless on (ottla_cluster) (
            time() - process_start_time_seconds{ottla_cluster!="", ottla_role="node"} < 300
            and changes(process_start_time_seconds{ottla_cluster!="", ottla_role="node"}[1h]) < 3
          )
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} registered brokers are stopped or cut off.'
          description: "Run `ottla cluster status`, and start, replace or remove them."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlabrokermissing'

      - alert: OttlaUnderReplicated
        expr: |-
          sum by (ottla_cluster) (kafka_server_replicamanager_underreplicatedpartitions{ottla_cluster!=""}) > 0
          unless on (ottla_cluster) (
            time() - process_start_time_seconds{ottla_cluster!="", ottla_role="node"} < 300
            and changes(process_start_time_seconds{ottla_cluster!="", ottla_role="node"}[1h]) < 3
          )
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} partitions have replicas that are out of sync.'
          description: "Stop no other broker. Run `ottla cluster status`, and check the disk and network of the one that is behind."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlaunderreplicated'

      - alert: OttlaUncleanElection
        expr: |-
          sum by (ottla_cluster) (
            increase(kafka_controller_controllerstats_uncleanleaderelections_total{ottla_cluster!=""}[1h])
          ) > 0
        labels: { severity: warning }
        annotations:
          summary: 'A replica that may lack acknowledged records has become a leader.'
          description: "Find the partition in the controller's log, and have its producers resend what is missing."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlauncleanelection'

      # The window bridges the short returns of a broker that keeps relapsing.
      - alert: OttlaSlowBroker
        expr: |-
          max by (ottla_cluster, broker, part) (max_over_time(ottla_slow_broker_delay_ms{ottla_cluster!=""}[2m]))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Broker {{ $labels.broker }} is set aside: its {{ $labels.part }} adds {{ $value }} ms.'
          description: "Repair or drain it before you stop another broker."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlaslowbroker'

      # The excluded kinds need no action, or have alerts of their own.
      - alert: OttlaNodeProblem
        expr: |-
          ottla_node_problems{ottla_cluster!="", kind!~"logs-set-aside|directory-outdated|voters-unlisted",
            kind!~"compression-dormant|tiering-dormant|slow-broker|slow-peer",
            kind!~"no-quorum|below-min-isr|commits-stalled|disk-full|directory-failed|directory-missing"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ or $labels.pod $labels.instance }} reports {{ $labels.kind }}.'
          description: "`ottla cluster status` prints the details and the remedy."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlanodeproblem'

      # The window bridges a change of leaders.
      - alert: OttlaUploadsOverdue
        expr: |-
          max by (ottla_cluster) (max_over_time(ottla_remote_upload_overdue_seconds{ottla_cluster!=""}[2m])) > 600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Uploads to the remote store are {{ $value | humanizeDuration }} overdue, so local disks are filling.'
          description: "Run `ottla cluster status`. Check the store, the upload limit and open transactions."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlauploadsoverdue'

      # A healthy bucket fails a few requests too.
      - alert: OttlaRemoteStoreFailing
        expr: |-
          rate(ottla_remote_errors_total{ottla_cluster!=""}[5m])
            / rate(ottla_remote_requests_total{ottla_cluster!=""}[5m]) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: >-
            The remote store fails {{ $value | humanizePercentage }} of the {{ $labels.operation }} requests of
            {{ or $labels.pod $labels.instance }}.
          description: "`ottla cluster status` and the broker's log have the error. Check the store and its credentials."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlaremotestorefailing'

      - alert: OttlaMemoryHigh
        expr: |-
          process_resident_memory_bytes{ottla_cluster!=""} / ottla_memory_limit_bytes{ottla_cluster!=""} > 0.9
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ or $labels.pod $labels.instance }} uses {{ $value | humanizePercentage }} of its memory.'
          description: "Raise its memory limit, or add a broker."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlamemoryhigh'

      - alert: OttlaCertificateExpiring
        expr: |-
          min by (ottla_cluster, listener, store, subject, origin, expires) (
            ottla_tls_certificate_expiry_days{ottla_cluster!=""}
              * ignoring (subject, origin, expires) group_right () ottla_tls_certificate_info{ottla_cluster!=""}
            or ignoring (subject, origin, expires) ottla_tls_certificate_expiry_days{ottla_cluster!=""}
          ) < 14
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ with $labels.subject }}The certificate {{ . }}{{ else }}A certificate{{ end }}
            of listener {{ $labels.listener }} has {{ $value | printf "%.0f" }} days left.
          description: >-
            Renew it in {{ or $labels.origin (print "the " $labels.store " store") }}
            {{- with $labels.expires }}, where it is valid until {{ . }}{{ end }}.
            If it is an authority that nothing uses, remove it.
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlacertificateexpiring'

      - alert: OttlaTransactionStuck
        expr: |-
          ottla_transactions_oldest_open_seconds{ottla_cluster!=""} > 900
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'A transaction has been open for {{ $value | humanizeDuration }}, and blocks read_committed consumers.'
          description: "Find it with `ottla cluster status`, and check its producer and its partitions."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlatransactionstuck'

      - alert: OttlaGroupLagging
        expr: |-
          max by (ottla_cluster, consumergroup) (ottla_groups_lag_seconds{ottla_cluster!=""}) > 600
          and max by (ottla_cluster, consumergroup) (kafka_consumergroup_members{ottla_cluster!=""}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Group {{ $labels.consumergroup }} is {{ $value | humanizeDuration }} behind.'
          description: "Find the partitions with `ottla group lag`. Repair their consumer, or add consumers."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlagrouplagging'

      # Only groups that had members for three of the last six hours: no batch jobs, and no abandoned groups.
      - alert: OttlaGroupStopped
        expr: |-
          max by (ottla_cluster, consumergroup) (ottla_groups_lag_seconds{ottla_cluster!=""}) > 600
          and max by (ottla_cluster, consumergroup) (kafka_consumergroup_members{ottla_cluster!=""}) == 0
          and count_over_time((
            max by (ottla_cluster, consumergroup) (kafka_consumergroup_members{ottla_cluster!=""}) > 0
          )[6h:10m]) > 18
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Group {{ $labels.consumergroup }} has lost all its members, and records are waiting.'
          description: "Start its consumers, or run `ottla group delete` if it is retired."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlagroupstopped'

      - alert: OttlaGroupLagUnknown
        expr: |-
          count by (ottla_cluster) (ottla_groups_lag_unknown_partitions{ottla_cluster!=""})
          unless on (ottla_cluster) (
            time() - process_start_time_seconds{ottla_cluster!="", ottla_role="node"} < 300
            and changes(process_start_time_seconds{ottla_cluster!="", ottla_role="node"}[1h]) < 3
          )
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'The lag of {{ $value }} groups is unknown, so no alert covers them.'
          description: "Repair the offline partitions or unreachable brokers in `ottla cluster status`, or finish the upgrade."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlagrouplagunknown'

      # Share groups never expire, so waiting records count only if the group had members in the last six hours.
      - alert: OttlaQueueStuck
        expr: |-
          max by (ottla_cluster, group) (ottla_share_blocked_partitions{ottla_cluster!=""}) > 0
          or max by (ottla_cluster, group) (ottla_share_waiting_seconds{ottla_cluster!=""}) > 600
          and max by (ottla_cluster, group) (max_over_time(ottla_share_members{ottla_cluster!=""}[6h])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Share group {{ $labels.group }} is blocked, or its jobs have waited for over ten minutes.'
          description: "Follow the remedy in `ottla group describe`, or add workers."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlaqueuestuck'

      # It also fires for a group without members, whose jobs are the likeliest to be overtaken.
      - alert: OttlaQueueRetention
        expr: |-
          max by (ottla_cluster, group, topic) (ottla_share_retention_ratio{ottla_cluster!=""}) > 0.5
          or max by (ottla_cluster, group, topic) (delta(ottla_share_deleted_records{ottla_cluster!=""}[1h])) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'Retention is catching up with unfinished jobs of group {{ $labels.group }} in {{ $labels.topic }}.'
          description: "Raise the topic's retention, add workers, or delete the group if it is no longer used."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlaqueueretention'

      # The dead letters that workers of release 0.5 write show only as writes to TOPIC-dlq.
      # That counter appears with the first write, which `increase` misses.
      - alert: OttlaQueueFailing
        expr: |-
          max by (ottla_cluster, topic) (delta(ottla_share_failed_records{ottla_cluster!=""}[15m])) > 0
          or max by (ottla_cluster, topic) (label_replace(
            increase(kafka_server_brokertopicmetrics_messagesin_total{ottla_cluster!="", topic=~".+-dlq"}[15m]) > 0
            or kafka_server_brokertopicmetrics_messagesin_total{ottla_cluster!="", topic=~".+-dlq"}
              unless kafka_server_brokertopicmetrics_messagesin_total{ottla_cluster!="", topic=~".+-dlq"} offset 15m,
            "topic", "$1", "topic", "(.+)-dlq"
          )) > 0
          and on (ottla_cluster, topic) ottla_share_failed_records{ottla_cluster!=""}
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'Jobs from topic {{ $labels.topic }} have failed permanently.'
          description: "Fix the cause, and send their dead letters back with `ottla group redrive`."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlaqueuefailing'

      # A failed task runs briefly at each automatic restart.
      - alert: OttlaConnectTaskFailed
        expr: |-
          sum by (ottla_cluster) (max_over_time(kafka_connect_worker_failed_task_count{ottla_cluster!=""}[1m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} Connect tasks have failed.'
          description: "Fix the cause that `ottla connect status` shows, and run `ottla connect restart`."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlaconnecttaskfailed'

      - alert: OttlaConnectorFlagged
        expr: |-
          max by (ottla_cluster, connector) (kafka_connect_connector_flag_count{ottla_cluster!=""}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'Connector {{ $labels.connector }} has flagged a problem with its data.'
          description: "`ottla connect status` shows the problem, and its repair if there is one."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlaconnectorflagged'

      # A broker that is cut off sees no more reports, so both mirror alerts take the lowest value.
      - alert: OttlaMirrorFailing
        expr: |-
          min by (ottla_cluster) (ottla_mirror_problems{ottla_cluster!=""}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'A mirror is failing, or its process has stopped.'
          description: "`ottla mirror describe` prints the details and the remedy."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlamirrorfailing'

      # Topics in their first copy have no lag in seconds. They count only if their total lag does not shrink.
      - alert: OttlaMirrorLagging
        expr: |-
          max by (ottla_cluster) (min by (ottla_cluster, topic) (ottla_mirror_lag_seconds{ottla_cluster!=""})) > 600
          or sum by (ottla_cluster) (
            (min by (ottla_cluster, topic) (ottla_mirror_lag_records{ottla_cluster!=""}) > 0)
              - min by (ottla_cluster, topic) (ottla_mirror_lag_records{ottla_cluster!=""} offset 10m)
            unless on (ottla_cluster, topic) ottla_mirror_lag_seconds{ottla_cluster!=""}
          ) >= 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'A mirror is over ten minutes behind, or its first copy is not catching up.'
          description: "Find the topics with `ottla mirror describe`, and check the mirror's throttle and network."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlamirrorlagging'

      # The windows of the next two alerts bridge restarts.
      - alert: OttlaBackupStale
        expr: |-
          max by (ottla_cluster) (
            max_over_time(ottla_backup_checkpoint_age_seconds{ottla_cluster!=""}[5m])
              > 2 * max_over_time(ottla_backup_interval_seconds{ottla_cluster!=""}[5m]) + 600
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The backup has written no checkpoint for {{ $value | humanizeDuration }}.'
          description: "Read its log, and check its throttle, the store and the cluster."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlabackupstale'

      - alert: OttlaBackupFailing
        expr: |-
          max by (ottla_cluster) (max_over_time(ottla_backup_problems{ottla_cluster!=""}[2m])) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'The backup is failing, or its newest checkpoint is incomplete.'
          description: "Its log names the problems."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlabackupfailing'

      # Service discovery drops a stopped container, so a backup is expected for a week after it was last seen. It must
      # be up for most of ten minutes, or each start of a crash loop would reset the alert.
      - alert: OttlaBackupDown
        expr: |-
          count by (ottla_cluster) (count_over_time(up{ottla_cluster!="", ottla_role="backup"}[7d]))
            unless sum_over_time(max by (ottla_cluster) (up{ottla_cluster!="", ottla_role="backup"})[10m:1m]) > 7
          or max by (ottla_cluster) (resets(ottla_backup_store_requests_total{ottla_cluster!=""}[1h])) > 2
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'The backup process has stopped, or keeps restarting.'
          description: "Read its log and start it. If it runs, read the error on Prometheus' targets page."
          runbook_url: '{{ or $externalLabels.ottla_docs "docs" }}/operate/alerts.md#ottlabackupdown'
