// test: the parts that test Connect and its connectors.
import type { Part } from "./part.ts";

export const connectParts: readonly Part[] = [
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
];
