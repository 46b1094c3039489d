// test: mutated logins. Each connection sends the valid start of a login, one mutated frame, and then a
// request. No frame has a right password or token, so that request must never be answered.
import { generateKeyPairSync } from "node:crypto";
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Admin } from "../../../client/index.ts";
import { requestFrame, tokenFrame } from "../../security/login-fixture.ts";
import type { Random } from "../soak/faults.ts";
import { mutate } from "./mutate.ts";

const user = { name: "alice", password: "the right password" };
const answerWaitMs = 150;

/** The settings of a broker with a second listener, on `loginPort`, that has every mechanism. */
export function loginSettings(folder: string, ports: { port: number; loginPort: number }) {
  const { publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const keys = join(folder, "jwks.json");
  writeFileSync(keys, JSON.stringify({ keys: [publicKey.export({ format: "jwk" })] }));
  return {
    listeners: `PLAINTEXT://127.0.0.1:${ports.port},LOGIN://127.0.0.1:${ports.loginPort}`,
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
    "sasl.oauthbearer.jwks.endpoint.url": pathToFileURL(keys).href,
    "sasl.oauthbearer.expected.issuer": "issuer",
    "sasl.oauthbearer.expected.audience": "kafka",
    "connection.failed.authentication.delay.ms": "0",
  };
}

function bare(message: string): Uint8Array {
  const frame = Buffer.concat([Buffer.alloc(4), Buffer.from(message)]);
  frame.writeInt32BE(frame.length - 4);
  return frame;
}

/** The frames of each mechanism's login, after both versions of the handshake. */
function conversations(): Uint8Array[][] {
  const encode = (part: object): string => Buffer.from(JSON.stringify(part)).toString("base64url");
  const claims = { iss: "issuer", aud: "kafka", sub: user.name, exp: 4_000_000_000 };
  const token = `${encode({ alg: "ES256" })}.${encode(claims)}.${"A".repeat(86)}`;
  const scram = [`n,,n=${user.name},r=nonce`, `c=biws,r=nonce,p=${"A".repeat(43)}=`];
  const messages = {
    PLAIN: [`\0${user.name}\0a guess`],
    "SCRAM-SHA-256": scram,
    "SCRAM-SHA-512": scram,
    OAUTHBEARER: [`n,,\x01auth=Bearer ${token}\x01key=value\x01\x01`, "\x01 and some more bytes"],
  };
  const software = { clientSoftwareName: "hostile", clientSoftwareVersion: "1" };
  return Object.entries(messages).flatMap(([mechanism, texts]) =>
    [0, 1].map((version) => [
      requestFrame("ApiVersions", 3, software),
      requestFrame("SaslHandshake", version, { mechanism }),
      ...texts.map((text) => (version === 0 ? bare(text) : tokenFrame(text))),
    ]),
  );
}

export class HostileLogins {
  sent = 0;
  /** Connections that were served without a login. */
  leaks = 0;
  readonly #conversations = conversations();
  readonly #port: number;
  /** A topic whose name the probe's response would contain. */
  readonly #topic: string;

  constructor(port: number, topic: string) {
    this.#port = port;
    this.#topic = topic;
  }

  static async createUser(admin: Admin): Promise<void> {
    await admin.alterUsers([user]);
  }

  async attempt(random: Random): Promise<void> {
    const frames = this.#conversations[Math.floor(random() * this.#conversations.length)]!;
    const at = Math.floor(random() * frames.length);
    const probe = requestFrame("Metadata", 9, { topics: null });
    const bytes = [...frames.slice(0, at), mutate([frames[at]!], random), ...frames.slice(at + 1), probe];
    const socket = connect({ host: "127.0.0.1", port: this.#port });
    const received: Buffer[] = [];
    socket.on("error", () => {});
    socket.on("data", (chunk: Buffer) => received.push(chunk));
    socket.setTimeout(answerWaitMs, () => socket.destroy());
    socket.write(Buffer.concat(bytes));
    await new Promise((resolve) => socket.once("close", resolve));
    this.sent++;
    if (Buffer.concat(received).includes(this.#topic)) this.leaks++;
  }

  /** Whether the right password still opens the listener. */
  async isOpenToUser(): Promise<boolean> {
    const sasl = { mechanism: "scram-sha-512", username: user.name, password: user.password } as const;
    const admin = new Admin({ bootstrap: `127.0.0.1:${this.#port}`, sasl });
    try {
      return (await admin.listTopics()).some(({ name }) => name === this.#topic);
    } catch {
      return false;
    } finally {
      await admin.close();
    }
  }
}
