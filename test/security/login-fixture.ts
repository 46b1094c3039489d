// test: a listener with logins on the simulated network, before a broker that only records who asks.
import { createHash, createHmac, pbkdf2Sync } from "node:crypto";
import type { ClientTls } from "../../base/ports/tls.ts";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import { type ApiDefinition, type ApiName, apis, type ResponseOf } from "../../proto/kafka/apis.ts";
import { defaultMessage } from "../../proto/kafka/codec.ts";
import { decodeResponse, encodeRequest } from "../../proto/kafka/frames.ts";
import type { ScramCredential, ScramMechanism } from "../../proto/security/scram-credential.ts";
import { resolveConfig } from "../../services/config/node-config.ts";
import { KafkaListeners } from "../../services/kafka/listeners.ts";
import type { AuditEvent } from "../../services/security/audit-event.ts";
import { BrokerSecurity } from "../../services/security/login/listener-security.ts";
import { NodeTls } from "../../services/security/node-tls.ts";
import { FakeBroker, FrameClient } from "../broker/fake-broker.ts";

export const plainModule = "org.apache.kafka.common.security.plain.PlainLoginModule";
const mechanisms: ScramMechanism[] = ["SCRAM-SHA-256", "SCRAM-SHA-512"];

/** RFC 5802, written out again so that the broker is not tested against its own code. */
function scramKeys(mechanism: ScramMechanism, password: string, salt: Uint8Array, iterations: number) {
  const hash = mechanism === "SCRAM-SHA-256" ? "sha256" : "sha512";
  const hmac = (key: Uint8Array, text: string): Buffer => createHmac(hash, key).update(text).digest();
  const salted = pbkdf2Sync(password, salt, iterations, hash === "sha256" ? 32 : 64, hash);
  const clientKey = hmac(salted, "Client Key");
  const storedKey = createHash(hash).update(clientKey).digest();
  return { hmac, clientKey, storedKey, serverKey: hmac(salted, "Server Key") };
}

export class FakeUsers {
  image = { scramUsers: new Map<string, Map<ScramMechanism, ScramCredential>>() };
  isCurrent = true;
  readonly #listeners = new Set<() => void>();

  watch(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Null deletes the user. */
  set(name: string, password: string | null, only: ScramMechanism[] = mechanisms): void {
    const scramUsers = new Map(this.image.scramUsers);
    const credentialOf = (mechanism: ScramMechanism): [ScramMechanism, ScramCredential] => {
      const salt = createHash("sha1").update(`${name}${password}${mechanism}`).digest();
      const { storedKey, serverKey } = scramKeys(mechanism, password!, salt, 4100);
      return [mechanism, { salt, iterations: 4100, storedKey, serverKey }];
    };
    if (password === null) scramUsers.delete(name);
    else scramUsers.set(name, new Map(only.map(credentialOf)));
    this.image = { scramUsers };
    this.changed();
  }

  changed(): void {
    for (const listener of [...this.#listeners]) listener();
  }
}

export type LoginFixture = Awaited<ReturnType<typeof loginFixture>>;

/** The listener CLIENTS has SASL_PLAINTEXT unless `settings` say otherwise, and the user alice. */
export async function loginFixture(settings: Record<string, string | number> = {}, seed = 1) {
  const world = createVirtualWorld({ seed });
  const env = world.addNode("broker").start();
  const all = {
    "node.id": 1,
    listeners: "CLIENTS://broker:9092",
    "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT,PEERS:PLAINTEXT",
    "controller.listener.names": "PEERS",
    "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512,PLAIN",
    ...settings,
  };
  const config = resolveConfig({ overrides: Object.entries(all).map(([name, value]) => `${name}=${value}`) });
  const users = new FakeUsers();
  users.set("alice", "alice-secret");
  const audit: AuditEvent[] = [];
  const broker = new FakeBroker();
  const security = await BrokerSecurity.open({
    config,
    env,
    metadata: users,
    audit: { add: (event) => void audit.push(event) },
    tls: new NodeTls(config.values, env),
  });
  const listeners = await world.run(KafkaListeners.open({ ...config, env, broker: broker.api, security }));
  const hosts = new Map<string, typeof env>();
  /** Lets real I/O, such as that of jose, run between the steps of the simulation. */
  const until = async (condition: () => boolean): Promise<void> => {
    for (let step = 0; step < 30_000 && !condition(); step++) await world.runFor(1);
    if (!condition()) throw new Error("the condition was not reached");
  };
  const hostOf = (name: string): typeof env => {
    if (!hosts.has(name)) hosts.set(name, world.addNode(name).start());
    return hosts.get(name)!;
  };
  const connect = async (from = "client", tls?: ClientTls): Promise<LoginClient> => {
    const opening = hostOf(from).network.connect({ host: "broker", port: 9092, timeoutMs: 1000, tls });
    return world.run(opening.then((socket) => new LoginClient(new FrameClient(socket), broker, until)));
  };
  const logs = (): string => JSON.stringify(world.logs.lines);
  return { world, env, users, audit, broker, listeners, connect, hostOf, until, logs };
}

export function requestFrame(name: ApiName, version: number, body: object = {}): Uint8Array {
  const api = apis[name] as ApiDefinition<object>;
  return encodeRequest({ api, version, correlationId: 1, clientId: "test", body });
}

export function tokenFrame(message: string | Uint8Array): Uint8Array {
  return requestFrame("SaslAuthenticate", 2, { authBytes: Buffer.from(message) });
}

type TokenResponse = ResponseOf<"SaslAuthenticate">;

export class LoginClient {
  readonly wire: FrameClient;
  readonly #broker: FakeBroker;
  readonly #until: (condition: () => boolean) => Promise<void>;

  constructor(wire: FrameClient, broker: FakeBroker, until: (condition: () => boolean) => Promise<void>) {
    this.wire = wire;
    this.#broker = broker;
    this.#until = until;
  }

  /** Null: the broker has closed the connection instead. */
  async nextFrame(): Promise<Uint8Array | null> {
    await this.#until(() => this.wire.frames.length > 0 || this.wire.isClosed);
    return this.wire.frames.shift() ?? null;
  }

  async next<Name extends ApiName>(name: Name, version: number): Promise<ResponseOf<Name> | null> {
    const frame = await this.nextFrame();
    return frame && (decodeResponse(apis[name] as ApiDefinition, version, frame).body as ResponseOf<Name>);
  }

  handshake(mechanism: string, version = 1): Promise<ResponseOf<"SaslHandshake"> | null> {
    this.wire.send(requestFrame("SaslHandshake", version, { mechanism }));
    return this.next("SaslHandshake", version);
  }

  token(message: string | Uint8Array): Promise<TokenResponse | null> {
    this.wire.send(tokenFrame(message));
    return this.next("SaslAuthenticate", 2);
  }

  async plain(user: string, password: string): Promise<TokenResponse | null> {
    await this.handshake("PLAIN");
    return this.token(`\0${user}\0${password}`);
  }

  /** Returns the server's first message, and a function that sends the proof. */
  async startScram(mechanism: ScramMechanism, user: string) {
    await this.handshake(mechanism);
    const bare = `n=${user},r=clientnonce`;
    const serverFirst = Buffer.from((await this.token(`n,,${bare}`))!.authBytes).toString();
    const [, nonce, salt, iterations] = /^r=(.+),s=(.+),i=(\d+)$/.exec(serverFirst)!;
    const finish = async (password: string, start = `c=biws,r=${nonce}`) => {
      const keys = scramKeys(mechanism, password, Buffer.from(salt!, "base64"), Number(iterations));
      const transcript = `${bare},${serverFirst},${start}`;
      const proof = keys.hmac(keys.storedKey, transcript).map((byte, at) => byte ^ keys.clientKey[at]!);
      const response = await this.token(`${start},p=${Buffer.from(proof).toString("base64")}`);
      const signature = `v=${keys.hmac(keys.serverKey, transcript).toString("base64")}`;
      return response && { ...response, isSigned: Buffer.from(response.authBytes).toString() === signature };
    };
    return { nonce: nonce!, salt: salt!, iterations: Number(iterations), finish };
  }

  async scram(mechanism: ScramMechanism, user: string, password: string) {
    return (await this.startScram(mechanism, user)).finish(password);
  }

  /** Sends a request. Returns the principal that its handler saw, or null if the connection closed. */
  async principal(): Promise<string | null> {
    const { calls } = this.#broker;
    const before = calls.length;
    if (!this.wire.isClosed) this.wire.send(requestFrame("Metadata", 9));
    await this.#until(() => calls.length > before || this.wire.isClosed);
    const call = calls[before];
    if (call === undefined) return null;
    call.answer.resolve(defaultMessage(apis.Metadata.response));
    await this.nextFrame();
    return call.context.principal;
  }
}
