// test: the process ids in a cluster.json are signalled only while they are the brokers of its `ottla dev`.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { brokerState, ClusterFolder, readCluster, signalBroker } from "./cluster-folder.ts";

it("signals its own broker, sees a pause, and leaves a reused process id alone", async () => {
  const folder = new ClusterFolder(mkdtempSync(join(tmpdir(), "ottla-folder-")));
  const child = spawn(process.execPath, ["-e", "setInterval(() => {}, 1e3)", folder.propertiesPath(1)]);
  onTestFinished(() => {
    child.kill("SIGKILL");
    rmSync(folder.path, { recursive: true });
  });
  const ended = spawn(process.execPath, ["--version"]);
  await once(ended, "exit");
  const write = (launcherPid: number, id: number): void => {
    const broker = { id, directoryId: "", pid: child.pid!, kafka: "", peer: "", http: "" };
    folder.write({ clusterId: "", bootstrap: "", launcherPid, formatted: true, brokers: [broker] });
  };
  const state = (): string => brokerState(readCluster(folder.path), readCluster(folder.path).brokers[0]!);

  write(ended.pid!, 1);
  expect(() => signalBroker(folder.path, 1, "SIGKILL")).toThrow("ottla dev is not running");
  write(process.pid, 2);
  expect(() => signalBroker(folder.path, 2, "SIGKILL")).toThrow("broker 2 is not running");

  write(process.pid, 1);
  expect(state()).toBe("running");
  signalBroker(folder.path, 1, "SIGSTOP");
  await expect.poll(state, { timeout: 10_000 }).toBe("paused");
});
