// `ottla connect set`: changes some options of a connector.

import type { Config } from "../../../connect/options.ts";
import { progress } from "../output/print.ts";
import { visible } from "../output/visible.ts";
import { connectorPath, requestWorker, type UrlOptions, workerOf } from "./worker-client.ts";

/** An option whose name ends in `+` keeps its items, so that the commands of several flags add up. */
export async function setOptions(name: string, given: Config, options: UrlOptions): Promise<void> {
  const worker = await workerOf(options);
  const path = `${connectorPath(name)}/config`;
  const present = await requestWorker<Config>(worker, "GET", path);
  const changes = Object.entries(given).map(([key, value]) => {
    if (!key.endsWith("+")) return [key, value];
    const option = key.slice(0, -1);
    return [option, present[option]?.trim() ? `${present[option]},${value}` : value];
  });
  await requestWorker(worker, "PATCH", path, Object.fromEntries(changes));
  progress(`${visible(name)} is changed; if a file defines it, make the same change there`);
}
