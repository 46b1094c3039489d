// test: the settings that a container derives from its environment, on a fresh volume by default.
import { createHash } from "node:crypto";
import { type ContainerFacts, containerEnvironment } from "../../services/config/container-environment.ts";

export function settingsOf(environment: Record<string, string>, facts: Partial<ContainerFacts> = {}) {
  return containerEnvironment({
    environment,
    file: null,
    hostname: "c0ffee",
    dataFolder: "/var/lib/ottla",
    mounted: ["/", "/var/lib/ottla"],
    isWritable: () => true,
    isFormatted: () => false,
    sha256: (text) => createHash("sha256").update(text).digest(),
    ...facts,
  });
}
