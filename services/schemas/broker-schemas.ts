// shell: the schema registry in a broker. Its state is the topic _schemas, and the leader of that topic's one
// partition is the only writer (schema-leader.ts). Every broker that is used keeps a copy of the state in
// memory (schema-view.ts), serves reads from it and forwards writes (registry-service.ts). A broker needs
// neither a replica of the topic nor a listener of its own to take part.
//
// This file is all that a broker has until the registry is first used.

import { isRegistryOn } from "../../cluster/metadata/schema-registry.ts";
import { ErrorCode } from "../../proto/errors.ts";
import type {
  SchemaReadRequest,
  SchemaReadResponse,
  SchemaWriteRequest,
  SchemaWriteResponse,
} from "../../proto/peer/peer-api.ts";
import type { RegistryRequest, RegistryResponse } from "../../registry/core/exchange.ts";
import type { RegistryService } from "./registry-service.ts";
import type { RegistryCaller, SchemaDeps } from "./schema-deps.ts";
import { noRecordsRead, nothingWritten } from "./schemas-topic.ts";

const registryOff = {
  errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER,
  errorMessage: "the leader of _schemas does not know yet that the registry is on",
};

export class BrokerSchemas {
  readonly #deps: SchemaDeps;
  #loading: Promise<RegistryService> | null = null;
  #service: RegistryService | null = null;
  #isStopped = false;

  constructor(deps: SchemaDeps) {
    this.#deps = deps;
  }

  /** Null until the registry's first use. */
  get loaded(): RegistryService | null {
    return this.#service;
  }

  load(): Promise<RegistryService> {
    this.#loading ??= import("./registry-service.ts").then(({ RegistryService }) => {
      this.#service = new RegistryService(this.#deps);
      if (this.#isStopped) this.#service.stop();
      return this.#service;
    });
    return this.#loading;
  }

  async handle(request: RegistryRequest, caller: RegistryCaller): Promise<RegistryResponse> {
    return await (await this.load()).handle(request, caller);
  }

  async readSchemas(request: SchemaReadRequest): Promise<SchemaReadResponse> {
    if (!isRegistryOn(this.#deps.metadata.image)) return { ...noRecordsRead, ...registryOff };
    return await (await this.load()).leader.read(request);
  }

  async writeSchemas(request: SchemaWriteRequest): Promise<SchemaWriteResponse> {
    if (!isRegistryOn(this.#deps.metadata.image)) return { ...nothingWritten, ...registryOff };
    return await (await this.load()).leader.write(request);
  }

  /** While the registry is off, its topic may be changed in any way, so nothing that was read still holds. */
  brokersChanged(): void {
    if (this.#service !== null && !isRegistryOn(this.#deps.metadata.image)) this.#service.view.forget();
  }

  stop(): void {
    this.#isStopped = true;
    this.#service?.stop();
  }
}
