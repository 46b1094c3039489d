// adapter: builds what tasks need from their worker: its settings, config providers, connectors and
// transforms. Each thread builds its own, because functions cannot be sent to it.
import type { ConnectionConfig } from "../../client/core.ts";
import { hasLogins } from "../config/rest-settings.ts";
import { readWorkerSettings } from "../config/worker-settings.ts";
import { knownConnectors } from "../connectors/known-connectors.ts";
import { ConfigError } from "../errors.ts";
import type { Config } from "../options.ts";
import type { WorkerContext } from "../runtime/start-task.ts";
import { transforms } from "../transforms/known-transforms.ts";
import { isDenied, isWithin } from "./allowed-paths.ts";
import { configProviders, credentialFiles } from "./config-providers.ts";
import { loadOwnModule, type OwnModule } from "./own-modules.ts";

/** `connection` replaces the one that the settings describe. Throws ConfigError. */
export async function loadWorkerContext(
  worker: Config,
  connection?: ConnectionConfig,
): Promise<WorkerContext> {
  const settings = readWorkerSettings(worker);
  const modules: OwnModule[] = [];
  // One at a time: Node cannot `require` a package while another module is still importing it.
  for (const name of settings.modules) modules.push(await loadOwnModule(name));
  // The same module can be listed twice, such as by --connectors and by a configuration file.
  const types = new Map(modules.flatMap((item) => item.types).map((type) => [type.paths?.at(-1), type]));
  const { allowedFiles } = settings;
  const ownFiles = credentialFiles(worker, connection);
  return {
    config: worker,
    transforms: new Map([...modules.flatMap((item) => item.transforms), ...transforms]),
    connection: connection ?? settings.connection,
    groupId: settings.groupId ?? "connect",
    offsetsTopic: settings.topics.offsets,
    types: knownConnectors.with([...types.values()]),
    ...configProviders(worker, ownFiles),
    checkPath: (path) => {
      if (isDenied(path, ownFiles)) throw new ConfigError(`${path} holds the worker's own credentials`);
      if ((allowedFiles.length === 0 && !hasLogins(worker)) || isWithin(path, allowedFiles)) return;
      const setting = `the worker's files.allowed (${allowedFiles.join(", ") || "none"})`;
      throw new ConfigError(`${path} leads outside the folders in ${setting}; add its folder there`);
    },
    allowsStream: (name) => !hasLogins(worker) || allowedFiles.includes(name),
  };
}
