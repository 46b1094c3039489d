// test: the docker commands that stop and restore containers. A script takes the place of docker: it records
// its arguments and answers as docker does.
import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { delimiter, join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { temporaryFolder } from "../../../test/support/folders.ts";
import { composeCluster, type InspectedContainer } from "./compose-nodes.ts";
import { composeTarget } from "./compose-target.ts";

let folder: string;
let file: string;
let readyz: Server;
let httpPort: string;
let isReady: boolean;
const path = process.env.PATH;

/** `hasPlugin` is false if only the older docker-compose is installed. */
function fakeDocker(inspected: unknown, hasPlugin = true): void {
  writeFileSync(join(folder, "inspected.json"), JSON.stringify(inspected));
  const script = (name: string, further: string): void => {
    const program = join(folder, name);
    const note = `echo "${name} $*" >> ${join(folder, "orders")}`;
    writeFileSync(program, `#!/bin/sh\n${note}\n${further}\n`);
    chmodSync(program, 0o755);
  };
  const list = "printf 'aaaaaaaaaaaa1\\nbbbbbbbbbbbb2\\n'";
  script(
    "docker",
    [
      'case "$*" in',
      `  "compose version") exit ${hasPlugin ? 0 : 1} ;;`,
      `  "compose -f "*" ps -q") ${list} ;;`,
      `  inspect*) cat ${join(folder, "inspected.json")} ;;`,
      '  "pause a"*) echo "Error: container is not running" >&2; exit 1 ;;',
      "esac",
    ].join("\n"),
  );
  script("docker-compose", list);
}

const orders = (): string[] =>
  readFileSync(join(folder, "orders"), "utf8").replaceAll(file, "FILE").trimEnd().split("\n");

function container(id: number, further: Partial<InspectedContainer> = {}): InspectedContainer {
  return {
    Id: `${"ab"[id - 1]}`.repeat(12) + id,
    Config: {
      Env: [
        `KAFKA_NODE_ID=${id}`,
        `KAFKA_ADVERTISED_LISTENERS=INSIDE://ottla-${id}:19092,OUTSIDE://localhost:${9092 + id}`,
      ],
      Labels: { "com.docker.compose.service": `ottla-${id}` },
    },
    NetworkSettings: {
      Ports: { "8080/tcp": [{ HostIp: "127.0.0.1", HostPort: httpPort }], "9092/tcp": null },
      Networks: { deploy_default: { Aliases: [`ottla-${id}`, `${"ab"[id - 1]}`.repeat(12)] } },
    },
    ...further,
  };
}

beforeEach(async () => {
  folder = temporaryFolder();
  file = join(folder, "compose.yaml");
  writeFileSync(file, "services: {}\n");
  process.env.PATH = `${folder}${delimiter}${path}`;
  isReady = true;
  readyz = createServer((_, response) => response.writeHead(isReady ? 200 : 503).end("fenced\n"));
  await new Promise<void>((resolve) => readyz.listen(0, "127.0.0.1", () => resolve()));
  httpPort = String((readyz.address() as AddressInfo).port);
});
afterEach(async () => {
  process.env.PATH = path;
  await new Promise((resolve) => readyz.close(resolve));
});

describe("the containers of a compose file", () => {
  it("are brokers by their variables, with HTTP and Kafka as this machine reaches them", async () => {
    fakeDocker([container(2), container(1), container(3, { Config: { Env: ["PATH=/bin"] } })]);
    const target = await composeTarget(file, undefined);
    expect(target.nodes).toEqual([
      { id: 1, http: `127.0.0.1:${httpPort}` },
      { id: 2, http: `127.0.0.1:${httpPort}` },
    ]);
    expect(target.bootstrap).toBe("localhost:9094,localhost:9093");
    expect(orders()).toEqual([
      "docker compose version",
      "docker compose -f FILE ps -q",
      "docker inspect aaaaaaaaaaaa1 bbbbbbbbbbbb2",
    ]);
    expect((await composeTarget(file, "here:1")).bootstrap).toBe("here:1");
  });

  it("are found by the older program too", async () => {
    fakeDocker([container(1)], false);
    await composeTarget(file, undefined);
    expect(orders().slice(0, 2)).toEqual(["docker compose version", "docker-compose -f FILE ps -q"]);
  });

  it("are struck and mended by the right orders, and mended when all is over", async () => {
    fakeDocker([container(1), container(2)]);
    const target = await composeTarget(file, undefined);
    const did = async (work: () => Promise<void>): Promise<string[]> => {
      const before = orders().length;
      await work();
      return orders().slice(before);
    };
    const one = "aaaaaaaaaaaa1";
    const two = "bbbbbbbbbbbb2";
    expect(await did(() => target.fail(1, "kill"))).toEqual([`docker kill --signal KILL ${one}`]);
    expect(await did(() => target.repair(1, "kill"))).toEqual([`docker start ${one}`]);
    expect(await did(() => target.fail(2, "stop"))).toEqual([`docker stop ${two}`]);
    expect(await did(() => target.repair(2, "stop"))).toEqual([`docker start ${two}`]);
    expect(await did(() => target.fail(1, "isolate"))).toEqual([
      `docker network disconnect --force deploy_default ${one}`,
    ]);
    const connect = `docker network connect --alias ottla-1 deploy_default ${one}`;
    expect(target.abandon()).toEqual([connect]);
    expect(await did(() => target.close())).toEqual([connect]);
    expect(await did(() => target.close())).toEqual([]);
  });

  it("are slowed down by pauses, of which none is left", async () => {
    fakeDocker([container(1), container(2)]);
    const target = await composeTarget(file, undefined);
    const pausing = (name: string) =>
      expect.poll(orders, { timeout: 20_000 }).toContain(`docker pause ${name}`);
    await target.fail(2, "slow");
    await pausing("bbbbbbbbbbbb2");
    await target.close();
    expect(orders().at(-1)).toBe("docker unpause bbbbbbbbbbbb2");
    await target.fail(1, "slow");
    await pausing("aaaaaaaaaaaa1");
    await expect(target.repair(1, "slow")).rejects.toThrow(/could not be slowed down.*is not running/s);
  });

  it("are waited for until they are ready", async () => {
    fakeDocker([container(1)]);
    const target = await composeTarget(file, undefined);
    await target.fail(1, "kill");
    isReady = false;
    let isMended = false;
    const mending = target.repair(1, "kill").then(() => void (isMended = true));
    const requested = new Promise((resolve) => readyz.once("request", resolve));
    await requested;
    expect(isMended).toBe(false);
    isReady = true;
    await mending;
  });

  it("say what docker said when it refuses", async () => {
    fakeDocker([container(1)]);
    const target = await composeTarget(file, undefined);
    await expect(target.fail(1, "pause")).rejects.toThrow(
      "docker pause aaaaaaaaaaaa1 failed: Error: container is not running",
    );
    await expect(target.fail(7, "kill")).rejects.toThrow("no broker 7");
    await expect(composeTarget("/nowhere.yaml", undefined)).rejects.toThrow("there is no such file");
  });

  it("need an HTTP port and an address on this machine", () => {
    const { Config, NetworkSettings } = container(1);
    const env = Config.Env!;
    expect(() => composeCluster("f", [])).toThrow("docker compose -f f up -d");
    expect(() => composeCluster("f", [container(1, { NetworkSettings: {} })])).toThrow(
      'add to its ports: "127.0.0.1:18081:8080"',
    );
    const inside = { ...Config, Env: env.map((line) => line.replace("localhost", "ottla-1")) };
    expect(() => composeCluster("f", [container(1, { Config: inside })])).toThrow("--bootstrap");
    // The HTTP port can be changed by a setting.
    const moved = { ...Config, Env: [...env, "KAFKA_OTTLA_HTTP_LISTENER=0.0.0.0:7000"] };
    const ports = { ...NetworkSettings, Ports: { "7000/tcp": [{ HostPort: "17000" }] } };
    const { nodes } = composeCluster("f", [container(1, { Config: moved, NetworkSettings: ports })]);
    expect(nodes[0]!.http).toBe("127.0.0.1:17000");
  });
});
