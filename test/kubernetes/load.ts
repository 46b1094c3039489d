// test: starts load-pod.mjs beside a release, and asks it for its figures.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { eventually, type Release } from "./release.ts";

export interface Load {
  /** Waits for progress, and returns the slowest write and transaction since the last mark. */
  mark(): Promise<{ longestMs: number; transactionMs: number; failures: string[] }>;
  /** Reads the whole topic. After a missing, repeated or reordered record, others are misplaced. */
  verify(): Promise<{ acknowledged: number; lost: number; misplaced: number }>;
}

export async function startLoad(release: Release, image: string): Promise<Load> {
  const program = readFileSync(join(import.meta.dirname, "load-pod.mjs"), "utf8");
  // Without a request, the pod would get the CPU last, and measure its own waiting.
  const container = { name: "load", resources: { requests: { cpu: "200m" } } };
  const pod = JSON.stringify({ spec: { containers: [container] } });
  const overrides = `--override-type=strategic --overrides=${pod}`;
  const command = "--command -- node --input-type=module --eval";
  await release.kubectl(`run load --restart=Never --image=${image} ${overrides} ${command}`, [program]);
  const url = `/api/v1/namespaces/${release.namespace}/pods/load:8000/proxy`;
  const ask = async (path: string) => JSON.parse(await release.kubectl(`get --raw ${url}/${path}`));
  await eventually("the load runs", () => ask("mark"));
  return { mark: () => ask("mark"), verify: () => ask("verify") };
}
