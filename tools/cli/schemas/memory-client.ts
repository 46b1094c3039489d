// A registry client whose requests go to a function in this process.
import { createHash } from "node:crypto";
import type { HttpCall } from "../../../base/ports/http.ts";
import { realClientEnv } from "../../../base/real/client-env.ts";
import { RegistryClient } from "../../../client/schemas/registry-client.ts";
import type { RegistryRequest, RegistryResponse } from "../../../registry/core/exchange.ts";
import { jsonRequest, MemoryRegistry } from "../../../registry/core/memory-registry.ts";

/** It is never resolved or contacted. */
const schemaRegistry = "http://memory.invalid";

export function emptyRegistry(): MemoryRegistry {
  return new MemoryRegistry((data) => createHash("md5").update(data).digest());
}

export function memoryClient(registry: {
  handle(request: RegistryRequest): RegistryResponse;
}): RegistryClient {
  const request = async ({ method, url, body }: HttpCall): Promise<RegistryResponse> =>
    registry.handle({ ...jsonRequest(method, url.slice(schemaRegistry.length)), body: body ?? "" });
  const env = { ...realClientEnv(), http: { request } };
  return new RegistryClient(env, { bootstrap: "memory.invalid:9092", schemaRegistry });
}
