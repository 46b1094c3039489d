// What `ottla security init` generates files for, and the names and addresses that the nodes have there.
import { hostText } from "../../../../base/text.ts";
import { UsageError } from "../../usage-error.ts";

export const targetKinds = ["compose", "helm", "machines"] as const;

/** The steps that replace a CA: trust the old and the new one, sign with the new one, drop the old one. */
export const caSteps = ["trust", "sign", "finish"] as const;
export type CaStep = (typeof caSteps)[number];

export interface HelmRelease {
  readonly release: string;
  readonly namespace: string;
  readonly clusterDomain: string;
}

/** The content of setup.json, from which a later run takes the options that it is not given. */
export interface Target extends Partial<HelmRelease> {
  readonly for: (typeof targetKinds)[number];
  /** Host names and IP addresses for the certificate, beyond those that the kind of target always has. */
  readonly hosts: readonly string[];
  /** Replaces the usual addresses in the clients' files. */
  readonly bootstrap?: string;
}

const helmFlags = { release: "--release", namespace: "--namespace", clusterDomain: "--cluster-domain" };

/**
 * Hosts are only ever added: running nodes reload the certificate, and would lose the clients of a name that
 * was left out by mistake. Throws UsageError.
 */
export function mergeTarget(before: Target | null, given: Partial<Target>): Target {
  const hosts = [...new Set([...(before?.hosts ?? []), ...(given.hosts ?? [])])];
  const target: Target = { for: "compose", ...before, ...given, hosts };
  if (before !== null && target.for !== before.for)
    throw new UsageError(`this folder was set up with --for ${before.for}; name another folder`);
  for (const [name, flag] of Object.entries(helmFlags) as [keyof HelmRelease, string][]) {
    if (given[name] === undefined) continue;
    if (target.for !== "helm") throw new UsageError(`${flag} requires --for helm`);
    if (before !== null && helmRelease(before)[name] !== given[name])
      throw new UsageError(`this folder was set up with ${flag} ${helmRelease(before)[name]}; name another`);
  }
  if (target.for === "helm" && target.release === undefined)
    throw new UsageError("--for helm requires --release, because the nodes' host names depend on it");
  if (target.for === "machines" && hosts.length === 0)
    throw new UsageError("--for machines requires --host, with every name or address that nodes advertise");
  return target;
}

export function helmRelease(target: Target): HelmRelease {
  const { release = "", namespace = "default", clusterDomain = "cluster.local" } = target;
  return { release, namespace, clusterDomain };
}

/** As "ottla.fullname" in the chart. */
export function helmFullName({ release }: HelmRelease): string {
  return (release.includes("ottla") ? release : `${release}-ottla`).slice(0, 40).replace(/-$/, "");
}

/** Everything that the nodes' certificate must name. */
export function certificateHosts(target: Target): string[] {
  return [...new Set([...usualHosts(target), ...target.hosts])];
}

function usualHosts(target: Target): string[] {
  if (target.for === "machines") return [];
  if (target.for === "compose") return ["localhost", "127.0.0.1", "ottla-1", "ottla-2", "ottla-3"];
  const helm = helmRelease(target);
  const name = helmFullName(helm);
  const services = `${helm.namespace}.svc`;
  return [
    `${name}.${services}.${helm.clusterDomain}`,
    `*.${name}-nodes.${services}.${helm.clusterDomain}`,
    `${name}.${services}`,
    `${name}.${helm.namespace}`,
    name,
  ];
}

export function bootstrapOf(target: Target): string {
  if (target.bootstrap !== undefined) return target.bootstrap;
  if (target.for === "compose") return "127.0.0.1:9092,127.0.0.1:9192,127.0.0.1:9292";
  if (target.for === "helm") return `${usualHosts(target)[0]}:9092`;
  const hosts = target.hosts.filter((host) => !host.startsWith("*."));
  if (hosts.length === 0) throw new UsageError("every --host is a wildcard; name a broker with --bootstrap");
  return hosts.map((host) => `${hostText(host)}:9092`).join(",");
}
