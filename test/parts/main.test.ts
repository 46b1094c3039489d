// test: CI's run begins with its plan, and ends by itself.
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { isProcessAlive } from "../../tools/cli/launch/broker-process.ts";
import { temporaryFolder } from "../support/folders.ts";
import { until } from "../support/until.ts";
import { newHistory, readHistory, writeHistory } from "./history.ts";
import { runInGroup } from "./process-group.ts";
import { reportOf } from "./report.ts";
import { recordVariable } from "./results.ts";
import { Run } from "./run.ts";
import { sets } from "./schedule.ts";

it("prints the plan first, and fails without taking a turn when its time is up", () => {
  const cache = temporaryFolder();
  const path = join(cache, "history.json");
  const history = { turn: sets.length + 1, passedOn: {}, failed: ["deploy"] };
  writeHistory(path, { ...newHistory(0), ...history });
  const args = [join(import.meta.dirname, "main.ts"), "--ci", "--spent", `${75 * 60}`];
  const env = { ...process.env, OTTLA_CI_CACHE: cache };
  const { status, stdout } = spawnSync(process.execPath, args, { env, encoding: "utf8" });
  expect(stdout).toMatch(
    new RegExp(`^== Plan\nFirst.*: deploy\nAlways: everyday, .*\nTouched.*\nSet ${sets[1]!.name}, `),
  );
  expect(stdout).toMatch(/\n0 passed, [1-9]\d* failed, 0 skipped\n$/);
  expect(status).toBe(1);
  expect(readHistory(path)).toMatchObject(history);
});

it.each([
  ["passed", "deferred"],
  ["failed", "failed"],
])("a part that is out of time after a test has %s is %s", async (state, ended) => {
  const path = join(temporaryFolder(), "running");
  const result = JSON.stringify({ file: "a", name: "b", state, why: "" });
  const script = `echo "$1" >>"$${recordVariable}"; : >"$0"; while [ -e "$0" ]; do sleep 0.1; done; exit 1`;
  using _quiet = vi.spyOn(console, "log").mockReturnValue();
  using timer = vi.spyOn(globalThis, "setTimeout");
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  using run = new Run({ isInstalling: false, signal: stop.signal });
  const withinMs = 600_000;
  const running = run.part(
    { name: "long", about: "", command: ["sh", "-c", script, path, result], needs: [], covers: [] },
    withinMs,
  );
  await until("it has a result", () => existsSync(path));
  const [expire] = timer.mock.calls.find(([, delayMs]) => delayMs === withinMs)!;
  expire();
  if (state === "failed") rmSync(path);
  await running;
  expect(run.done).toMatchObject([{ ended, results: [{ state }] }]);
  expect(reportOf(run.done).isPassed).toBe(state === "passed");
});

it.for(["", "setsid"])("stops a part with a child that runs as `%s sleep`", async (prefix, { skip }) => {
  skip(prefix === "setsid" && process.platform !== "linux", "setsid needs Linux");
  const path = join(temporaryFolder(), "pid");
  const stop = new AbortController();
  const script = `${prefix} sh -c 'echo $$ > "$0.new"; mv "$0.new" "$0"; exec sleep 600' "$0" & wait`;
  const ended = runInGroup(["sh", "-c", script, path], { signal: stop.signal });
  await until("it has started", () => existsSync(path));
  stop.abort();
  expect(await ended).toBe(false);
  await until("its child has ended", () => !isProcessAlive(Number(readFileSync(path, "utf8"))));
});
