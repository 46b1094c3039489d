// Facts about this machine and its processes, mostly from /proc: CPU time, memory, the process
// behind a port, and the read-ahead of a disk; also claims free memory before a measurement.
import { spawn } from "node:child_process";
import { readdirSync, readFileSync, readlinkSync, statSync } from "node:fs";
import { availableParallelism, cpus, freemem, totalmem } from "node:os";
import type { Machine } from "../systems/bench-cluster.ts";

const ticksPerSecond = 100;

/** User and system time so far, in seconds; 0 if the process has ended. */
export function cpuSecondsOf(pid: number): number {
  const stat = read(`/proc/${pid}/stat`);
  // The command's name is in parentheses and may contain spaces. User and system time are fields 14 and 15.
  const [user = 0, system = 0] = stat
    .slice(stat.lastIndexOf(")") + 2)
    .split(" ")
    .slice(11, 13)
    .map(Number);
  return (user + system) / ticksPerSecond;
}

export function cpuSecondsOfAll(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + cpuSecondsOf(pid), 0);
}

/** Resident memory in MiB; 0 if the process has ended. */
export function residentMiBOf(pid: number): number {
  return Math.round(Number(/^VmRSS:\s+(\d+) kB$/m.exec(read(`/proc/${pid}/status`))?.[1] ?? 0) / 1_024);
}

/** The most resident memory so far, in MiB; 0 if the process has ended. */
export function peakResidentMiBOf(pid: number): number {
  return Math.round(Number(/^VmHWM:\s+(\d+) kB$/m.exec(read(`/proc/${pid}/status`))?.[1] ?? 0) / 1_024);
}

const listening = "0A";

/** Null if nothing listens there, or if the process belongs to another user. */
export function listeningProcess(port: number): number | null {
  const inodes = new Set(["tcp", "tcp6"].flatMap((table) => inodesOf(table, port)));
  if (inodes.size === 0) return null;
  for (const pid of readdirSync("/proc").filter((name) => /^\d+$/.test(name))) {
    if (descriptorsOf(pid).some((target) => inodes.has(target))) return Number(pid);
  }
  return null;
}

function inodesOf(table: string, port: number): string[] {
  const wanted = port.toString(16).toUpperCase().padStart(4, "0");
  return read(`/proc/net/${table}`)
    .split("\n")
    .slice(1)
    .map((line) => line.trim().split(/\s+/))
    .filter((fields) => fields[1]?.endsWith(`:${wanted}`) && fields[3] === listening)
    .map((fields) => `socket:[${fields[9]}]`);
}

function descriptorsOf(pid: string): string[] {
  const descriptors = orElse(() => readdirSync(`/proc/${pid}/fd`), []);
  return descriptors.map((fd) => orElse(() => readlinkSync(`/proc/${pid}/fd/${fd}`), ""));
}

/** Files in /proc vanish with their process, and other systems do not have them. */
function orElse<Value>(attempt: () => Value, fallback: Value): Value {
  try {
    return attempt();
  } catch {
    return fallback;
  }
}

function read(path: string): string {
  return orElse(() => readFileSync(path, "utf8"), "");
}

export function thisMachine(): Machine {
  return {
    cores: cpus().length,
    cpu: cpus()[0]?.model ?? "?",
    memoryGiB: Math.round(totalmem() / 2 ** 30),
    kernel: read("/proc/sys/kernel/osrelease").trim() || "?",
    node: process.version,
  };
}

/** In KiB; null if the folder's block device is unknown or its setting cannot be read. */
export function readAheadKiBOf(folder: string | null): number | null {
  if (folder === null) return null;
  return orElse(() => {
    const device = deviceName(statSync(folder, { bigint: true }).dev);
    return readAheadOf(device) ?? readAheadOf(sourceOf(device));
  }, null);
}

function readAheadOf(device: string | null): number | null {
  // A partition has no queue of its own; it uses that of its disk.
  const [own, ofDisk] = ["queue", "../queue"].map((queue) =>
    read(`/sys/dev/block/${device}/${queue}/read_ahead_kb`),
  );
  const text = own || ofDisk!;
  return /^\d+\s*$/.test(text) ? Number(text) : null;
}

/** File systems such as btrfs have a device number of their own; the table of mounts names the disk. */
function sourceOf(device: string): string | null {
  const mount = readFileSync("/proc/self/mountinfo", "utf8")
    .split("\n")
    .find((line) => line.split(" ")[2] === device);
  const source = mount?.split(" - ")[1]?.split(" ")[1];
  return source?.startsWith("/dev/") ? deviceName(statSync(source, { bigint: true }).rdev) : null;
}

/** MAJOR:MINOR, from the single number in which Linux packs them. */
function deviceName(packed: bigint): string {
  const major = ((packed >> 8n) & 0xfffn) | ((packed >> 32n) & 0xfffff000n);
  const minor = (packed & 0xffn) | ((packed >> 12n) & 0xffffff00n);
  return `${major}:${minor}`;
}

/** Number of bytes that stay untouched. */
const reservedBytes = 4 * 2 ** 30;
const piece = 2 ** 28;

/** Runs in separate processes, so that all of the memory is free again afterwards. */
export async function touchMemory(): Promise<void> {
  const processes = availableParallelism();
  const pieces = Math.max(0, Math.floor((freemem() - reservedBytes) / processes / piece));
  const script = `
    const kept = [];
    for (let n = 0; n < ${pieces}; n++) {
      const bytes = Buffer.allocUnsafeSlow(${piece});
      for (let at = 0; at < bytes.length; at += 4096) bytes[at] = 1;
      kept.push(bytes);
    }`;
  const one = (): Promise<unknown> =>
    new Promise((resolve) => {
      spawn(process.execPath, ["-e", script], { stdio: "ignore" }).once("exit", resolve);
    });
  await Promise.all(Array.from({ length: processes }, one));
}

export function systemMonotonicMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}
