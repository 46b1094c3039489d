// adapter: the services of peer.proto as grpc-js needs them. proto-loader reads the paths and the kinds of
// methods from the .proto; the messages use our own codec, which the simulation uses too. Messages of streams
// are passed as bytes, since stream.ts encodes them itself to know their size.
import { fileURLToPath } from "node:url";
import type { MethodDefinition, ServiceDefinition } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { assert } from "../../base/assert.ts";
import { type MessageCodec, peerCodecs } from "../../proto/peer/codec.ts";

export type AnyMethod = MethodDefinition<unknown, unknown>;

/** The services of a .proto, by their full names. */
function loadServices(file: string): [string, ServiceDefinition][] {
  const path = fileURLToPath(new URL(`../../proto/peer/${file}`, import.meta.url));
  const definitions = loadSync(path, { keepCase: false, longs: Number, enums: String, defaults: true });
  // Messages and enums have a format.
  return Object.entries(definitions).filter(([, one]) => !("format" in one)) as [string, ServiceDefinition][];
}

type Codec = MessageCodec<unknown>;
const asBytes: Codec = { encode: (bytes) => bytes as Buffer, decode: (bytes) => bytes };

function codecFor(method: AnyMethod, field: "requestType" | "responseType"): Codec {
  if (method.requestStream) return asBytes;
  const type = (method as unknown as Record<typeof field, { type: { name: string } }>)[field];
  const codec = (peerCodecs as unknown as Record<string, Codec>)[type.type.name];
  assert(codec !== undefined, `${type.type.name} should have a codec`);
  return codec;
}

function withOurCodec(service: ServiceDefinition): ServiceDefinition {
  const methods = Object.entries(service).map(([name, method]) => {
    const request = codecFor(method as AnyMethod, "requestType");
    const response = codecFor(method as AnyMethod, "responseType");
    const changed = {
      ...method,
      requestSerialize: request.encode,
      requestDeserialize: request.decode,
      responseSerialize: response.encode,
      responseDeserialize: response.decode,
    };
    return [name, changed] as const;
  });
  return Object.fromEntries(methods) as ServiceDefinition;
}

interface PeerDefinitions {
  /** By their full names, such as "ottla.peer.v1.Control". */
  readonly services: ReadonlyMap<string, ServiceDefinition>;
  readonly health: ServiceDefinition;
}

let loaded: PeerDefinitions | null = null;

/** Reads the .proto files at the first call. */
export function peerDefinitions(): PeerDefinitions {
  loaded ??= {
    services: new Map(loadServices("peer.proto").map(([name, service]) => [name, withOurCodec(service)])),
    health: new Map(loadServices("health.proto")).get("grpc.health.v1.Health")!,
  };
  return loaded;
}

/** No two services have a method of the same name. */
export function methodOf(name: string): AnyMethod {
  const { services, health } = peerDefinitions();
  const method = [...services.values(), health].find((service) => name in service)?.[name];
  assert(method !== undefined, `a service should have a method ${name}`);
  return method as AnyMethod;
}
