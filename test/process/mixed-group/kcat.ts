// test: group members that run kcat, a command line for librdkafka. Its debug output has the assignments
// and requests.
import { spawnSync } from "node:child_process";
import { childArguments, commitIntervalMs, heartbeatIntervalMs } from "./child.ts";
import type { Client, MemberOptions, Subscription } from "./group-member.ts";
import { type LineReader, type MemberEvent, MemberProcess } from "./member-process.ts";

const isInstalled = spawnSync("kcat", ["-V"]).status === 0;

export const kcat: Client = {
  name: "kcat",
  missing: isInstalled ? null : "kcat is not installed (apt-get install kcat)",
  member: (name, options = {}) =>
    new MemberProcess(name, (subscription) => ({
      command: "kcat",
      args: kcatArguments(subscription, options),
      readLine: kcatLines(),
      repairStderr: untangleLines(),
      stopsAtSignal: true,
    })),
};

function kcatArguments(subscription: Subscription, options: MemberOptions): string[] {
  const all = childArguments(subscription, options);
  const { bootstrap, group, topic, assignor, sessionTimeoutMs, instanceId } = all;
  const settings = {
    "auto.offset.reset": "earliest",
    "partition.assignment.strategy": assignor,
    "session.timeout.ms": sessionTimeoutMs,
    "max.poll.interval.ms": sessionTimeoutMs,
    "heartbeat.interval.ms": heartbeatIntervalMs,
    "auto.commit.interval.ms": commitIntervalMs,
    "reconnect.backoff.max.ms": 500,
    "fetch.wait.max.ms": 100,
    ...(instanceId === undefined ? {} : { "group.instance.id": instanceId }),
  };
  const set = Object.entries(settings).flatMap(([name, value]) => ["-X", `${name}=${value}`]);
  // -E: do not exit after errors that librdkafka retries.
  return [
    "-b",
    bootstrap,
    "-G",
    group,
    "-E",
    "-u",
    "-f",
    "=%p %o %s\n",
    "-d",
    "cgrp,protocol",
    ...set,
    topic,
  ];
}

const logPrefix = /%\d\|\d+\.\d{3}\|/;

/**
 * kcat prints an assignment in several writes, so librdkafka's threads can log in the middle of it. Their
 * lines are written whole. This takes them out, and joins the pieces around them.
 */
export function untangleLines(): (line: string) => string {
  let unfinished = "";
  return (line) => {
    const logStart = line.search(logPrefix);
    if (logStart >= 0) {
      unfinished += line.slice(0, logStart);
      return line.slice(logStart);
    }
    const whole = unfinished + line;
    unfinished = "";
    return whole;
  };
}

const recordLine = /^=(\d+) (\d+) (.*)$/;
const sentLine = /Sent (\w+)Request \(v(\d+),/;
const generationLine = /JoinGroup response: GenerationId (\d+),/;
const eagerLine = /^% Group .* rebalanced \(memberid .*\): (assigned|revoked): (.*)$/;
const cooperativeLine = /^% Group .* rebalanced: incremental (assignment|revoke) of .*\): (.*)$/;

/** Makes the reader for one process; an assignment is spread over several lines. */
export function kcatLines(): LineReader {
  let generation: number | null = null;
  const owned = new Set<number>();
  const rebalanced = (change: string, isFull: boolean, list: string): MemberEvent => {
    const partitions = [...list.matchAll(/\[(\d+)\]/g)].map((found) => Number(found[1]));
    if (isFull) owned.clear();
    for (const partition of partitions) {
      if (change === "assigned") owned.add(partition);
      else owned.delete(partition);
    }
    if (change === "revoked" && owned.size === 0) return { kind: "revoked" };
    return { kind: "assigned", partitions: [...owned].sort((a, b) => a - b), generation };
  };
  return (line) => {
    const record = recordLine.exec(line);
    if (record !== null) {
      const [, partition, offset, value] = record;
      return { kind: "record", partition: Number(partition), offset: Number(offset), value: value! };
    }
    const sent = sentLine.exec(line);
    if (sent !== null) return { kind: "request", api: sent[1]!, version: Number(sent[2]) };
    const joined = generationLine.exec(line);
    if (joined !== null) generation = Number(joined[1]);
    const eager = eagerLine.exec(line);
    if (eager !== null) return rebalanced(eager[1]!, true, eager[2]!);
    const cooperative = cooperativeLine.exec(line);
    if (cooperative !== null)
      return rebalanced(cooperative[1] === "assignment" ? "assigned" : "revoked", false, cooperative[2]!);
    return line.startsWith("%7|") ? { kind: "noise" } : null;
  };
}
