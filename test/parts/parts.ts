// test: the parts of the test suite: what each runs, needs and covers. Test files that no part names belong
// to `npm test`. schedule.ts says when CI runs each part.
import { globSync } from "node:fs";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** The command that runs the test files that follow it. */
export const runFiles = [process.execPath, "test/parts/run-files.ts"] as const;

/** Names the one kind of cluster on which a part runs the tests of test/conformance/cluster-kinds.ts. */
export const clusterKindVariable = "OTTLA_CLUSTER_KIND";

/** The packed package, or software that deploy/ci/prepare.sh installs. */
export type Need =
  | "package"
  | "kcat"
  | "clients"
  | "java"
  | "kafka"
  | "go"
  | "disk-faults"
  | "systemd"
  | "helm"
  | "actionlint"
  | "kubernetes"
  | "prometheus"
  | "containers"
  | "databases"
  | "redis"
  | "servers"
  | "chromium";

export interface Part {
  readonly name: string;
  readonly about: string;
  /** Globs of test files, for vitest. */
  readonly files?: readonly string[];
  /** A command instead of test files. It counts as one test. */
  readonly command?: readonly string[];
  readonly needs: readonly Need[];
  /** Prefixes of the paths that it tests. reach.ts adds everything that they and its tests load. */
  readonly covers: readonly string[];
  /** Matches the paths of a feature's sources, if they are spread over many folders. */
  readonly subject?: RegExp;
}

/** Tests of the same kind as those of `npm test`, which would double its time. */
export const componentTests: readonly string[] = [
  "base/real/{disk,http-security,reused-decompressor,thread-watch}.test.ts",
  "client/{consumer/complete,group/group-faults,group/recreated-topic,run/pipeline}.test.ts",
  "client/{cluster/address-watch,group/start-offsets,health/health,kafkajs/link/hosted,otel/otel}.test.ts",
  "client/{connection/login-outage,producer/all-or-nothing,producer/exactly-once}.test.ts",
  "cluster/{log/partition-log,log/salvage/salvage,replication/replication}.test.ts",
  "cluster/{coordinator/classic/classic-group,raft/driver/raft-node,replication/pull-streams}.test.ts",
  "connect/connectors/{files/file,files/folder,http/http}-source.test.ts",
  "services/{cleaning/cleaner-thread,embedded/embedded-cluster,peer/channel,peer/peer}.test.ts",
  "services/{broker/fetch-read-ahead,peer/codec,peer/message-buffers,security/certificate-flaws}.test.ts",
  "streams/{operators/delayed-results,operators/joined-windows,queries/cluster-queries}.test.ts",
  "test/schemas/{protobuf,streams-driver,transfer}.test.ts",
  "test/{handlers,mirror}/*.test.ts",
  "test/broker/!(cut-off-broker).test.ts",
  "test/{console/build,contracts/network,parts/{git,main,reach,schedule},security/{metadata,quotas}}.test.ts",
  "test/scenarios/{aging,raft-random,recreated-topic,virtual-raft}.test.ts",
  "test/streams/{connection-options,deleted-input,old-ends,generated/**/*}.test.ts",
  "testing/!(chaos|fake-timers|leftovers|rack).test.ts",
  "tools/cli/{bench/publish/publish,records/produce,transactions/transactions}.test.ts",
  "tools/operations/mirror/acl-rule.test.ts",
];

const securitySubject = /\b(acls?|auth\w*|certificates?|logins?|oauth|quotas?|sasl|scram|secur\w+|tls)\b/;

export const parts: readonly Part[] = [
  {
    name: "everyday",
    about: "npm test: lint, types, unit tests, simulated clusters, a kill, three foreign clients",
    command: ["npm", "test"],
    needs: ["kcat", "clients"],
    covers: [],
  },
  {
    name: "components",
    about: "the slower unit tests, and brokers, clients and mirrors together in one process",
    files: componentTests,
    needs: [],
    covers: [],
  },
  {
    name: "build",
    about: "the package is complete, its types resolve, and the tests' assertions about types hold",
    files: ["test/package/build.test.ts", "test/type-assertions.test.ts"],
    needs: ["package"],
    covers: [],
  },
  {
    name: "demo",
    about: "the README's demo",
    command: ["npm", "run", "demo"],
    needs: [],
    covers: [],
  },
  {
    name: "seeds",
    about: "simulated clusters on more fixed seeds: general ones, and one for each main subject",
    files: ["test/sim/fixed-seeds.test.ts"],
    needs: [],
    covers: [],
  },
  {
    name: "slow",
    about: "tests that try every crash point, start many clusters, or wait for real timeouts",
    files: [
      "tools/cli/watch/gather.test.ts",
      "cluster/log/cleaning/{clean-log,transactions}.test.ts",
      "test/connect/unread-options/unread-options.test.ts",
      "test/broker/cut-off-broker.test.ts",
      "test/parts/repetition.test.ts",
      "test/sim/runner.test.ts",
      "test/streams/cluster-cases.test.ts",
      "testing/{chaos,fake-timers,leftovers,rack}.test.ts",
    ],
    needs: [],
    covers: ["cluster/", "client/", "streams/", "connect/", "testing/", "tools/cli/watch/"],
  },
  {
    name: "kills",
    about: "kills, pauses, power cuts and replacements of brokers under load",
    files: ["test/process/{kill-brokers,paused-broker,replaced-broker,power-cut,failover}.test.ts"],
    needs: [],
    covers: ["cluster/", "services/", "tools/cli/launch/", "test/process/"],
  },
  {
    name: "disks",
    about: "disks that fail, fill up, hang, or lose data",
    files: [
      "test/process/{failing-disk,failing-directory,lost-directory,damaged-log}.test.ts",
      "test/process/{full-disk,slow-disk,slow-calls}.test.ts",
    ],
    needs: ["disk-faults"],
    covers: ["cluster/log/", "base/real/", "test/process/"],
    subject: /\bdisks?\b/,
  },
  {
    name: "operator",
    about:
      "closed ports, hung and full disks, moved nodes, damaged logs, and a backup with every part at work",
    files: ["test/operator/*.test.ts", "test/sim/operator/scenarios.test.ts"],
    needs: [],
    covers: ["cluster/", "services/", "test/operator/", "test/sim/operator/"],
    subject: /recover|salvage/,
  },
  {
    name: "expensive-requests",
    about: "the most expensive requests of every API and HTTP route, which must not hold a broker's thread",
    files: ["test/expensive/*.test.ts"],
    needs: [],
    covers: [
      "services/",
      "proto/",
      "registry/",
      "cluster/controller/",
      "cluster/coordinator/",
      "test/expensive/",
    ],
  },
  {
    name: "load",
    about: "heavy and uneven load, which must not fence a broker, set one aside or remove a group member",
    files: ["test/process/heavy-load.test.ts", "test/process/overload/overload.test.ts"],
    needs: [],
    covers: ["cluster/", "services/", "base/real/"],
  },
  {
    name: "groups",
    about: "consumer groups with several processes and clients, whose members are killed",
    files: [
      "test/process/{consumer-groups,consume-group,group-members,group-resume}.test.ts",
      "test/process/{mixed-group,close-on-signal,recreated-topic}.test.ts",
      "client/!(kafkajs|otel)/**/*.cluster.test.ts",
    ],
    needs: ["kcat", "clients"],
    covers: ["cluster/coordinator/", "client/group/", "client/run/"],
  },
  {
    name: "queues",
    about: "share groups: workers, their failure policies, and kills of workers and brokers",
    files: ["test/queues/**/*.test.ts"],
    needs: [],
    covers: [
      "tools/cli/groups/",
      "tools/operations/dead-letters/",
      "client/share/",
      "client/run/",
      "cluster/coordinator/",
      "cluster/share/",
      "services/broker/share/",
      "test/queues/",
    ],
    subject: /\bshare\b|redrive/,
  },
  {
    name: "handlers",
    about: "1,000 generated consumers and handlers on simulated clusters, checked against a model",
    command: ["node", "test/handlers/main.ts", "--seed", "1001", "--scenarios", "1000"],
    needs: [],
    covers: ["client/consumer/", "client/group/", "client/run/", "test/handlers/"],
  },
  {
    name: "streams",
    about: "Streams on clusters: restores, queries, generated programs, killed instances and brokers",
    files: ["test/process/streams-*.test.ts", "test/streams/cluster/**/*.test.ts"],
    needs: [],
    covers: ["streams/", "client/"],
  },
  {
    name: "connect",
    about: "connectors of databases and S3 whose workers and brokers are killed; workers that come and go",
    files: ["test/process/connect-*.test.ts"],
    needs: ["databases", "servers"],
    covers: ["test/connect/servers/", "connect/", "client/"],
  },
  {
    name: "connect-workers",
    about: "Connect workers on a cluster: tasks, errors, settings, guards, data of the last release",
    files: ["{tools/cli,connect}/**/*.cluster.test.ts"],
    needs: [],
    covers: ["connect/", "tools/cli/connect/"],
  },
  {
    name: "connectors",
    about: "each connector against its real server, also after an upgrade from the last release",
    files: ["{connect,test/contracts}/**/*.server.test.ts", "test/connect/upgrade.test.ts"],
    needs: ["databases", "servers"],
    covers: ["connect/", "test/connect/", "base/real/s3-sdk.ts", "base/real/s3-store.ts"],
  },
  {
    name: "pairs",
    about: "every source with every sink, and a SQL copy of a column that changes from any type to any other",
    files: ["test/connect/every-pair/*.test.ts", "test/connect/type-pairs.test.ts"],
    needs: ["databases", "servers"],
    covers: ["connect/connectors/", "test/connect/every-pair/"],
  },
  {
    name: "routine-work",
    about: "generated migrations and maintenance under load, after which each reader must agree with SQL",
    files: ["test/connect/routine-work/*.test.ts"],
    needs: ["databases"],
    covers: ["connect/connectors/postgres-changes/", "connect/task/"],
  },
  {
    name: "postgres-18",
    about: "the tests of postgres-changes, routine work included, against PostgreSQL 18",
    command: ["bash", "test/connect/on-postgres-18.sh"],
    needs: ["databases", "servers"],
    covers: ["connect/connectors/postgres-changes/", "test/connect/routine-work/"],
  },
  {
    name: "connect-manual",
    about: "the tutorial and Connect's manual, from the packed package, and examples/connect",
    files: ["test/connect/manual/{manual,tutorial}.test.ts", "test/connect/examples.test.ts"],
    needs: ["package", "databases", "servers"],
    covers: ["docs/tutorial.md", "docs/guide/connect/", "examples/connect/", "tools/cli/connect/"],
  },
  {
    name: "samples",
    about: "the samples of the README and the guides, from the packed package",
    files: ["test/manual/samples.test.ts"],
    needs: ["package"],
    covers: ["README.md", "docs/guide/", "client/", "streams/", "testing/", "test/manual/"],
  },
  {
    name: "operator-manual",
    about: "the commands in the operator's manual and the reference, from the packed package",
    files: ["test/manual/operator-pages.test.ts"],
    needs: ["package"],
    covers: ["docs/operate/", "docs/reference/", "tools/cli/"],
  },
  {
    name: "site",
    about: "the manual's site in Chromium, wide and narrow: navigation, search, API reference and links",
    files: ["test/site/*.test.ts"],
    needs: ["chromium"],
    covers: ["docs/"],
  },
  {
    name: "type-matrix",
    about: "every column type, from each source through each converter into each sink",
    files: ["test/connect/type-matrix/*.test.ts"],
    needs: ["databases", "servers"],
    covers: ["connect/", "test/connect/"],
  },
  {
    name: "contract",
    about: "the contract suite for every connector: stops, kills, outages and refusals on real servers",
    files: ["connect/**/*.contract.test.ts"],
    needs: ["databases", "servers"],
    covers: ["test/connect/servers/", "connect/"],
  },
  {
    name: "transactions",
    about: "records copied exactly once by four clients, and transfers, while processes are killed",
    files: ["test/process/{transactions,transactions/accounts}.test.ts"],
    needs: ["clients", "java"],
    covers: [
      ...["cluster/coordinator/", "services/broker/", "client/producer/", "client/run/"],
      "test/process/transactions/",
    ],
  },
  {
    name: "security",
    about: "secured clusters of real processes: TLS, logins, ACLs, quotas, and securing a cluster under load",
    files: ["test/security/**/*.process.test.ts", "test/security/client.test.ts"],
    needs: [],
    covers: [
      "tools/cli/security/",
      "tools/operations/access/",
      "services/security/",
      "proto/security/",
      "base/real/tls/",
      "test/security/",
    ],
    subject: securitySubject,
  },
  {
    name: "security-clients",
    about: "other clients against a secured Ottla, and Ottla's client against a secured Apache Kafka",
    files: ["test/security/**/*.interop.test.ts"],
    needs: ["kcat", "clients", "java", "go"],
    covers: ["services/security/", "proto/security/", "client/connection/", "test/conformance/"],
    subject: /\b(oauth|sasl|scram|tls)\b/,
  },
  {
    name: "commands",
    about: "commands against real clusters: bad input, metrics, watch, bench, and how they end",
    files: [
      "test/process/{bad-input,bench,cluster-status,endings,metrics,watch}.test.ts",
      "test/process/{advertised-address,cluster-status-problems,mirror-commands}.test.ts",
    ],
    needs: ["kafka", "redis"],
    covers: ["tools/cli/", "tools/bench/", "bin/"],
  },
  {
    name: "console",
    about: "the console's API on real clusters: searches, changes, denied requests, brokers that are down",
    files: ["test/console/**/*.api.test.ts"],
    needs: [],
    covers: ["tools/console/server/", "tools/cli/console/", "tools/operations/", "test/console/"],
  },
  {
    name: "console-browser",
    about: "the console in Chromium: a failover, a search, a reset, a benchmark; axe and the keyboard",
    files: ["test/console/**/*.browser.test.ts"],
    needs: ["chromium", "java"],
    covers: ["tools/console/", "tools/cli/console/", "test/console/"],
  },
  {
    name: "schemas",
    about: "the schema registry and its codecs on clusters: clients, Streams, Connect and commands",
    files: ["test/schemas/**/*.cluster.test.ts"],
    needs: [],
    covers: ["registry/", "client/schemas/", "test/schemas/"],
  },
  {
    name: "schemas-processes",
    about: "schemas with killed brokers, an absent registry, foreign clients and databases; fuzzing",
    files: ["test/schemas/**/*.process.test.ts"],
    needs: ["clients", "databases"],
    covers: ["registry/", "test/schemas/"],
  },
  {
    name: "growing",
    about: "one node that grows to three and then loses its disk, and changes of the replication factor",
    files: ["test/process/{growing,rejoin}.test.ts"],
    needs: [],
    covers: [
      "cluster/controller/",
      "cluster/raft/",
      "tools/operations/balance/",
      "tools/cli/cluster/",
      "tools/cli/topics/",
    ],
  },
  {
    name: "scaling",
    about: "clusters that grow, shrink, change voters and are upgraded",
    files: ["test/process/{scaling,extra-brokers,voters,rolling-upgrade}.test.ts"],
    needs: [],
    covers: [
      "cluster/controller/",
      "cluster/raft/",
      "cluster/metadata/",
      "proto/peer/",
      "services/extra-brokers.ts",
    ],
    subject: /drain|reassign|voters|metadata-version/,
  },
  {
    name: "processes",
    about: "an absent replica, few file descriptors, a restarted pipeline, the dev console, slow brokers",
    files: ["test/process/{absent-replica,dev-console,open-files,pipeline-restart,slow-faults}.test.ts"],
    needs: [],
    covers: ["cluster/", "base/real/", "client/run/", "tools/cli/launch/"],
  },
  {
    name: "soak",
    about: "a load with random faults, mutated requests, thousands of connections",
    files: ["test/process/{soak/soak,hostile/hostile,many-connections}.test.ts"],
    needs: [],
    covers: ["services/kafka/", "proto/kafka/"],
  },
  {
    name: "memory",
    about: "brokers with 512 MB under load, and a heap that returns to its level after churn",
    files: ["test/process/{churn,memory/*}.test.ts"],
    needs: [],
    covers: ["base/memory-budget.ts", "services/kafka/", "services/broker/", "cluster/log/"],
    subject: /memory-budget/,
  },
  {
    name: "conformance",
    about: "groups and settings with foreign clients, and with Ottla's client",
    files: ["test/conformance/!(everyday).test.ts"],
    needs: ["kcat", "clients"],
    covers: ["services/broker/", "services/kafka/", "proto/kafka/", "client/", "test/conformance/"],
  },
  {
    name: "clients",
    about: "clients for Java, Go, Python and Node: topics, codecs, groups; Kafka's own tools",
    files: ["test/conformance/clients/*.test.ts"],
    needs: ["kcat", "clients", "java", "go"],
    covers: ["services/broker/", "services/kafka/", "proto/kafka/", "test/conformance/clients/"],
  },
  {
    name: "kafkajs",
    about: "the replacement for kafkajs beside kafkajs itself: generated programs, mixed groups; tracing",
    files: ["{client/kafkajs,client/otel,test/kafkajs}/**/*.cluster.test.ts"],
    needs: [],
    covers: ["client/"],
  },
  {
    name: "apache-kafka",
    about: "the client, Streams and the replacement for kafkajs against Apache Kafka",
    command: ["node", "test/conformance/apache-kafka-main.ts"],
    needs: ["kafka"],
    covers: [
      "client/",
      "proto/kafka/",
      "test/conformance/",
      "test/kafkajs/",
      "cluster/share/",
      "streams/",
      "test/queues/",
    ],
  },
  {
    name: "moving",
    about: "a live shop moves from Apache Kafka, while the mirror and a broker at each end are killed",
    files: ["test/moving/*.test.ts"],
    needs: ["kafka"],
    covers: [
      "tools/operations/mirror/",
      "tools/cli/mirror/",
      "cluster/replication/mirror-appends.ts",
      "test/moving/",
    ],
    subject: /mirror|copied-offsets|adopt/,
  },
  {
    name: "consensus",
    about: "a thousand simulated Raft groups",
    command: ["env", "RAFT_SEEDS=1000", ...runFiles, "test/scenarios/raft-random.test.ts"],
    needs: [],
    covers: ["test/scenarios/", "cluster/raft/"],
  },
  {
    name: "package",
    about: "the installed packages, the client also on Node 22 and bundled; libraries that load kafkajs",
    files: ["test/package/{pack,client,kafkajs,git-install}.test.ts"],
    needs: ["package"],
    covers: [
      "package.json",
      "scripts/build",
      "client/package/",
      "data/",
      "bin/",
      "examples/",
      "client/kafkajs/",
      "tools/cli/kafkajs/",
    ],
  },
  {
    name: "runtimes",
    about: "the installed client on Bun, Deno and Node 22",
    files: ["test/package/runtimes.test.ts"],
    needs: [],
    covers: ["scripts/build", "base/", "client/", "registry/codecs/"],
  },
  {
    name: "stored-data",
    about: "logs, ACLs, schemas and Connect's offsets that earlier releases wrote",
    files: ["test/upgrade/*.test.ts"],
    needs: [],
    covers: [],
  },
  {
    name: "releases",
    about: "examples, exports, commands, settings and routes of earlier releases, with the packed package",
    files: ["test/releases/*.test.ts"],
    needs: ["package"],
    covers: [
      "client/",
      "streams/",
      "connect/",
      "registry/",
      "testing/",
      "tools/cli/",
      "services/config/",
      "test/releases/",
    ],
  },
  {
    name: "release-script",
    about: "npm run release in a copy of the repository, and the GitHub workflows with actionlint",
    files: ["test/release-script/*.test.ts"],
    needs: ["helm", "actionlint"],
    covers: ["scripts/release.ts", "scripts/release/", "scripts/build", ".github/"],
  },
  {
    name: "deploy",
    about: "Helm chart, systemd units, programs of the image",
    files: ["test/deploy/*.test.ts"],
    needs: ["helm", "systemd", "disk-faults"],
    covers: ["test/deploy/", "deploy/"],
  },
  {
    name: "containers",
    about: "the image, compose files, OttlaContainer and the end of the tutorial, with a Docker daemon",
    files: ["test/containers/*.test.ts"],
    needs: ["containers", "kcat", "databases"],
    covers: ["docs/tutorial.md", "deploy/", ".dockerignore", "testing/testcontainers/", "services/config/"],
  },
  {
    name: "kubernetes",
    about: "the Helm chart on a real Kubernetes, under load: upgrades, scaling, Connect, failovers",
    files: ["test/kubernetes/*.test.ts"],
    needs: ["package", "kubernetes"],
    covers: ["deploy/helm/", "tools/cli/failover/", "test/kubernetes/"],
  },
  {
    name: "monitoring",
    about: "consumer lag on real clusters; the alerts and the dashboard in a real Prometheus",
    files: ["test/monitoring/*.test.ts"],
    needs: ["helm", "prometheus"],
    covers: ["services/monitoring/", "deploy/monitoring/", "deploy/helm/", "test/monitoring/"],
    subject: /metrics|monitoring/,
  },
  {
    name: "regression-seeds",
    about: "simulated clusters on all seeds that once found a bug",
    files: ["test/sim/regression-seeds.test.ts"],
    needs: [],
    covers: ["test/sim/", "base/", "proto/", "streams/", "connect/", "cluster/", "client/", "services/"],
  },
  {
    name: "lifetime",
    about: "a simulated shop through moves, failovers, recoveries and restores, in any order",
    files: ["test/sim/lifetime/lifetime.test.ts"],
    needs: [],
    covers: ["test/sim/lifetime/", "tools/operations/mirror/", "services/recovery/"],
    subject: /mirror|producer-ids|moved-|adopt/,
  },
  {
    name: "planted-bugs",
    about: "three planted bugs, which the simulation must find; each commit has other ones",
    command: ["npm", "run", "--silent", "mutants", "--", "--sample", "3"],
    needs: [],
    covers: [],
  },
  {
    name: "simulation",
    about: "simulated clusters on over 200 fixed seeds, which must cover every fault and invariant",
    files: ["test/sim/sim.test.ts"],
    needs: [],
    covers: ["cluster/", "client/", "services/"],
  },
  {
    name: "mutants",
    about: "all planted bugs, which the simulation must find",
    command: ["npm", "run", "--silent", "mutants"],
    needs: [],
    covers: ["test/sim/"],
  },
];

export function filesOf(some: readonly Part[]): string[] {
  return some.flatMap(({ files }) => files ?? []).flatMap((glob) => globSync(glob, { cwd: root }));
}
