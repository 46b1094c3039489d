// test: the parts of the test suite besides the everyday tests: what each runs, needs and covers, and how
// long it takes. Test files that are in no part belong to `npm test`, except those in test/process.
import { globSync } from "node:fs";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** Software that a part needs. deploy/ci/prepare.sh installs it. */
export type Need =
  | "kcat"
  | "clients"
  | "disk-faults"
  | "systemd"
  | "helm"
  | "containers"
  | "databases"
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
  /** Paths that this part tests. After a change of them it runs early. */
  readonly covers: readonly string[];
  /** The duration on two cores, with installation. A guide for CI, not a limit. */
  readonly seconds: number;
  /** Runs first if time is limited, and the run fails if it does not finish. */
  readonly isAlwaysRun?: boolean;
}

/** `npm test`: all test files that are in no part. */
export const everyday: Part = {
  name: "everyday",
  about: "npm test: lint, types, unit tests, ten simulated clusters, a kill, three foreign clients",
  command: ["npm", "test"],
  needs: ["kcat", "clients", "databases"],
  covers: [],
  seconds: 520,
  isAlwaysRun: true,
};

const named: readonly Part[] = [
  {
    name: "build",
    about: "the package is complete, and its types resolve",
    command: ["npm", "run", "build", "--", "--check"],
    needs: [],
    covers: [],
    seconds: 75,
    isAlwaysRun: true,
  },
  {
    name: "demo",
    about: "the README's demo",
    command: ["npm", "run", "demo"],
    needs: [],
    covers: [],
    seconds: 35,
    isAlwaysRun: true,
  },
  {
    name: "seeds",
    about: "simulated clusters on five more fixed seeds, and on a quarter of the regression seeds",
    files: ["test/sim/fixed-seeds.test.ts"],
    needs: [],
    covers: [],
    seconds: 120,
    isAlwaysRun: true,
  },
  {
    name: "slow",
    about: "tests that try every crash point, start many clusters, or wait for real timeouts",
    files: [
      "cli/watch/gather.test.ts",
      "cluster/log/cleaning/{clean-log,transactions}.test.ts",
      "test/connect/unread-options/unread-options.test.ts",
      "test/broker/cut-off-broker.test.ts",
      "test/sim/runner.test.ts",
      "test/streams/cluster-cases.test.ts",
      "testing/{chaos,fake-timers,leftovers,rack}.test.ts",
    ],
    needs: ["databases"],
    covers: ["cluster/", "client/", "streams/", "connect/", "testing/", "cli/watch/"],
    seconds: 90,
  },
  {
    name: "kills",
    about: "kills, pauses, power cuts and replacements of brokers under load",
    files: ["test/process/{kill-brokers,paused-broker,replaced-broker,power-cut,failover}.test.ts"],
    needs: [],
    covers: ["cluster/", "services/", "cli/launch/", "test/process/"],
    seconds: 200,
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
    seconds: 150,
  },
  {
    name: "load",
    about: "a heavy load for a minute, which must not fence a broker or move a leadership",
    files: ["test/process/heavy-load.test.ts"],
    needs: [],
    covers: ["cluster/", "services/", "base/real/"],
    seconds: 100,
  },
  {
    name: "groups",
    about: "consumer groups with several processes and clients, whose members are killed",
    files: [
      "test/process/{consumer-groups,consume-group,group-members,group-resume}.test.ts",
      "test/process/{mixed-group,close-on-signal,recreated-topic}.test.ts",
    ],
    needs: ["kcat", "clients"],
    covers: ["cluster/coordinator/", "client/group/", "client/run/"],
    seconds: 90,
  },
  {
    name: "streams",
    about: "Streams on clusters: restores, queries, generated programs, killed instances and brokers",
    files: ["test/process/streams-*.test.ts", "test/streams/cluster/**/*.test.ts"],
    needs: [],
    covers: ["streams/", "client/"],
    seconds: 130,
  },
  {
    name: "connect",
    about: "connectors of databases and S3 whose workers and brokers are killed; workers that come and go",
    files: ["test/process/connect-*.test.ts"],
    needs: ["databases", "servers"],
    covers: ["connect/", "client/"],
    seconds: 150,
  },
  {
    name: "connect-workers",
    about: "Connect workers on a cluster: tasks, errors, settings, guards, data of the last release",
    files: ["{cli,connect}/**/*.cluster.test.ts"],
    needs: [],
    covers: ["connect/", "cli/connect/"],
    seconds: 120,
  },
  {
    name: "connectors",
    about: "each connector against its real server, also after an upgrade from the last release",
    files: ["connect/**/*.server.test.ts", "test/connect/upgrade.test.ts"],
    needs: ["databases", "servers"],
    covers: ["connect/connectors/"],
    seconds: 300,
  },
  {
    name: "connect-manual",
    about: "the examples in Connect's manual, from the packed package, and those in examples/connect",
    files: ["test/connect/manual/manual.test.ts", "test/connect/examples.test.ts"],
    needs: ["databases", "servers"],
    covers: ["docs/guide/connect/", "examples/connect/", "cli/connect/"],
    seconds: 150,
  },
  {
    name: "samples",
    about: "the samples of the README and the guides, from the packed package",
    files: ["test/manual/samples.test.ts"],
    needs: [],
    covers: ["README.md", "docs/guide/", "client/", "streams/", "testing/", "test/manual/"],
    seconds: 150,
  },
  {
    name: "type-matrix",
    about: "every column type, from each source through each converter into each sink",
    files: ["test/connect/type-matrix/*.test.ts"],
    needs: ["databases", "servers"],
    covers: ["connect/connectors/", "connect/data/"],
    seconds: 170,
  },
  {
    name: "contract",
    about: "the contract suite for every connector: stops, kills, outages and refusals on real servers",
    files: ["connect/**/*.contract.test.ts"],
    needs: ["databases", "servers"],
    covers: ["connect/"],
    seconds: 420,
  },
  {
    name: "transactions",
    about: "records copied exactly once by four clients, and transfers, while processes are killed",
    files: ["test/process/{transactions,transactions/accounts}.test.ts"],
    needs: ["clients"],
    covers: [
      ...["cluster/coordinator/", "services/broker/", "client/producer/", "client/run/"],
      "test/process/transactions/",
    ],
    seconds: 150,
  },
  {
    name: "security",
    about: "secured clusters of real processes: TLS, logins, ACLs, quotas, and securing a cluster under load",
    files: ["test/security/**/*.process.test.ts", "test/security/client.test.ts"],
    needs: [],
    covers: [
      "cli/access/",
      "client/operations/access/",
      "services/security/",
      "proto/security/",
      "base/real/tls/",
      "test/security/",
    ],
    seconds: 300,
  },
  {
    name: "security-clients",
    about: "other clients against a secured Ottla, and Ottla's client against a secured Apache Kafka",
    files: ["test/security/**/*.interop.test.ts"],
    needs: ["kcat", "clients"],
    covers: ["services/security/", "proto/security/", "client/connection/", "test/conformance/"],
    seconds: 200,
  },
  {
    name: "commands",
    about: "commands against real clusters: bad input, metrics, watch, bench, and how they end",
    files: [
      "test/process/{bad-input,bench,cluster-status,endings,metrics,watch}.test.ts",
      "test/process/{advertised-address,cluster-status-problems}.test.ts",
    ],
    needs: [],
    covers: ["cli/", "bench/", "bin/"],
    seconds: 280,
  },
  {
    name: "console",
    about: "the console's API on real clusters: searches, changes, denied requests, brokers that are down",
    files: ["test/console/**/*.api.test.ts"],
    needs: [],
    covers: ["console/server/", "cli/console/", "client/operations/", "test/console/"],
    seconds: 140,
  },
  {
    name: "console-browser",
    about: "the console in Chromium: a failover, a search, a reset, a benchmark; axe and the keyboard",
    files: ["test/console/**/*.browser.test.ts"],
    needs: ["chromium", "clients"],
    covers: ["console/", "cli/console/", "test/console/"],
    seconds: 360,
  },
  {
    name: "schemas",
    about: "the schema registry and its codecs on clusters: clients, Streams, Connect and commands",
    files: ["test/schemas/**/*.cluster.test.ts"],
    needs: [],
    covers: ["registry/", "client/schemas/", "test/schemas/"],
    seconds: 90,
  },
  {
    name: "schemas-processes",
    about: "schemas with killed brokers, an absent registry, foreign clients and databases; fuzzing",
    files: ["test/schemas/**/*.process.test.ts"],
    needs: ["clients", "databases"],
    covers: ["registry/", "test/schemas/"],
    seconds: 300,
  },
  {
    name: "scaling",
    about: "clusters that grow, shrink, change voters and are upgraded; data of earlier releases",
    files: ["test/process/{scaling,extra-brokers,voters,rolling-upgrade}.test.ts", "test/upgrade/*.test.ts"],
    needs: [],
    covers: [
      "cluster/controller/",
      "cluster/raft/",
      "cluster/metadata/",
      "proto/peer/",
      "services/extra-brokers.ts",
    ],
    seconds: 200,
  },
  {
    name: "soak",
    about: "a load with random faults, mutated requests, thousands of connections",
    files: ["test/process/{soak/soak,hostile/hostile,many-connections}.test.ts"],
    needs: [],
    covers: ["services/kafka/", "proto/kafka/"],
    seconds: 60,
  },
  {
    name: "conformance",
    about: "groups and settings with foreign clients, and with Ottla's client",
    files: ["test/conformance/!(everyday).test.ts"],
    needs: ["kcat", "clients"],
    covers: ["services/broker/", "services/kafka/", "proto/kafka/", "client/", "test/conformance/"],
    seconds: 150,
  },
  {
    name: "clients",
    about: "clients for Java, Go, Python and Node: topics, codecs, groups; Kafka's own tools",
    files: ["test/conformance/clients/*.test.ts"],
    needs: ["clients"],
    covers: ["services/broker/", "services/kafka/", "proto/kafka/", "test/conformance/clients/"],
    seconds: 80,
  },
  {
    name: "consensus",
    about: "a thousand simulated Raft groups",
    command: ["env", "RAFT_SEEDS=1000", "npx", "vitest", "run", "test/scenarios/raft-random.test.ts"],
    needs: [],
    covers: ["cluster/raft/"],
    seconds: 130,
  },
  {
    name: "package",
    about: "the installed package",
    files: ["test/package/*.test.ts"],
    needs: [],
    covers: ["package.json", "scripts/build.ts", "bin/", "examples/"],
    seconds: 200,
  },
  {
    name: "releases",
    about: "examples, exported names, commands and flags of earlier releases, with the packed package",
    files: ["test/releases/releases.test.ts"],
    needs: [],
    covers: ["client/", "streams/", "connect/index.ts", "testing/", "cli/commands/", "test/releases/"],
    seconds: 60,
  },
  {
    name: "deploy",
    about: "Helm chart, systemd units, programs of the image",
    files: ["test/deploy/*.test.ts"],
    needs: ["helm", "systemd"],
    covers: ["deploy/"],
    seconds: 300,
  },
  {
    name: "containers",
    about: "the image, compose files and OttlaContainer with a Docker daemon",
    files: ["test/containers/*.test.ts"],
    needs: ["containers"],
    covers: ["deploy/", "testcontainers/", "services/config/"],
    seconds: 480,
  },
  {
    name: "regression-seeds",
    about: "simulated clusters on all seeds that once found a bug",
    files: ["test/sim/regression-seeds.test.ts"],
    needs: [],
    covers: ["cluster/", "client/", "services/"],
    seconds: 310,
  },
  {
    name: "more-seeds",
    about: "simulated clusters on further fixed seeds",
    files: ["test/sim/more-seeds.test.ts"],
    needs: [],
    covers: ["cluster/", "client/", "services/"],
    seconds: 450,
  },
  {
    name: "simulation",
    about: "simulated clusters on over 200 fixed seeds, which must cover every fault and invariant",
    files: ["test/sim/sim.test.ts"],
    needs: [],
    covers: ["cluster/", "client/", "services/"],
    seconds: 600,
  },
  {
    name: "mutants",
    about: "planted bugs, which the simulation must find",
    command: ["npm", "run", "--silent", "mutants"],
    needs: [],
    covers: ["test/sim/"],
    seconds: 1_200,
  },
];

/** The test files in test/process that none of `others` names; no part if there are none. */
export function remainingProcessTests(others: readonly Part[]): Part[] {
  const taken = new Set(filesOf(others));
  const files = globSync("test/process/**/*.test.ts", { cwd: root }).filter((file) => !taken.has(file));
  if (files.length === 0) return [];
  return [
    {
      name: "processes",
      about: "the remaining tests with real processes",
      files: files.sort(),
      needs: [],
      covers: ["cluster/", "services/", "client/", "cli/", "test/process/"],
      seconds: 25 * files.length,
    },
  ];
}

export function filesOf(some: readonly Part[]): string[] {
  return some.flatMap(({ files }) => files ?? []).flatMap((glob) => globSync(glob, { cwd: root }));
}

export const parts: readonly Part[] = [...named, ...remainingProcessTests(named)];
