// test: a way to a cluster's registry that a test can cut, and settings for connectors that use Avro.
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";

export const avroClass = "io.confluent.connect.avro.AvroConverter";

export interface RegistryRelay extends AsyncDisposable {
  readonly url: string;
  state: "up" | "failing" | "closing" | "silent";
  readonly authorizations: Set<string | undefined>;
}

export async function registryRelay(target: string): Promise<RegistryRelay> {
  const server = createServer(async (request, response) => {
    relay.authorizations.add(request.headers.authorization);
    if (relay.state === "silent") return;
    if (relay.state === "failing") return void response.writeHead(503).end();
    try {
      if (relay.state === "closing") throw new Error("away");
      const body = await buffer(request);
      const headers = { "content-type": "application/json" };
      const init = { method: request.method!, headers, ...(body.length > 0 && { body }) };
      const result = await fetch(target + request.url, init);
      response.writeHead(result.status, headers).end(await result.text());
    } catch {
      request.socket.destroy();
    }
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const relay: RegistryRelay = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    state: "up",
    authorizations: new Set(),
    async [Symbol.asyncDispose]() {
      server.closeAllConnections();
      await server[Symbol.asyncDispose]();
    },
  };
  return relay;
}

export const tolerant = (topic: string) => ({
  "errors.tolerance": "all",
  "errors.retry.timeout": 100,
  "errors.deadletterqueue.topic.name": topic,
  "errors.deadletterqueue.topic.replication.factor": 1,
});

/** Registers a schema with a new id, and returns the record `{ n: value }`. The value is below 64. */
export async function newSchemaRecord(registry: string, subject: string, value: number): Promise<Buffer> {
  const schema = JSON.stringify({
    type: "record",
    name: "N",
    doc: `${subject} ${value}`,
    fields: [{ name: "n", type: "int" }],
  });
  const result = await fetch(`${registry}/subjects/${subject}/versions`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ schema }),
  });
  const bytes = Buffer.of(0, 0, 0, 0, 0, value * 2);
  bytes.writeInt32BE(((await result.json()) as { id: number }).id, 1);
  return bytes;
}
