// test: CI's run begins with its plan, and ends by itself.
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { isProcessAlive } from "../../tools/cli/launch/broker-process.ts";
import { temporaryFolder } from "../support/folders.ts";
import { until } from "../support/until.ts";
import { readHistory, writeHistory } from "./history.ts";
import { runInGroup } from "./process-group.ts";
import { sets } from "./schedule.ts";

it("prints the plan first, and fails without taking a turn when its time is up", () => {
  const cache = temporaryFolder();
  const path = join(cache, "history.json");
  const history = { turn: sets.length + 1, passedOn: {} };
  writeHistory(path, history);
  const args = [join(import.meta.dirname, "main.ts"), "--ci", "--spent", `${75 * 60}`];
  const env = { ...process.env, OTTLA_CI_CACHE: cache };
  const { status, stdout } = spawnSync(process.execPath, args, { env, encoding: "utf8" });
  expect(stdout).toMatch(new RegExp(`^== Plan\nAlways: everyday, .*\nSet ${sets[1]!.name}, `));
  expect(stdout).toMatch(/\n0 passed, [1-9]\d* failed, 0 skipped\n$/);
  expect(status).toBe(1);
  expect(readHistory(path)).toEqual(history);
});

it.each(["", "setsid"])("stops a part together with a child that runs as `%s sleep`", async (prefix) => {
  const path = join(temporaryFolder(), "pid");
  const stop = new AbortController();
  const script = `${prefix} sh -c 'echo $$ > "$0.new"; mv "$0.new" "$0"; exec sleep 600' "$0" & wait`;
  const ended = runInGroup(["sh", "-c", script, path], { signal: stop.signal });
  await until("it has started", () => existsSync(path));
  stop.abort();
  expect(await ended).toBe(false);
  await until("its child has ended", () => !isProcessAlive(Number(readFileSync(path, "utf8"))));
});
