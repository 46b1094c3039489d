// test: admits and revokes users during the faults, through a listener with logins. Meanwhile each user keeps
// asking every broker for access, and one that is never revoked runs a producer.
import type { ClientEnv } from "../../base/ports/env.ts";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { sleep } from "../../base/with-timeout.ts";
import { AdminClient } from "../../client/admin/admin.ts";
import { Connection } from "../../client/connection/connection.ts";
import { ClientError, hasClientCode, isRetriable } from "../../client/errors.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { ErrorCode, errorName } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { aclToFields, filterToFields } from "../../proto/security/admin-codes.ts";
import { ScramKeys, scramIterations } from "../../proto/security/scram.ts";
import { scramMechanismCodes } from "../../proto/security/scram-credential.ts";
import { Guest, guardedTopic, type Step } from "./guests.ts";
import type { CheckCounts } from "./invariants.ts";
import type { Ledger } from "./ledger.ts";
import { administrator, securePort } from "./secure-listener.ts";
import type { SimNode } from "./sim-node.ts";

/** Each has a machine of its own, which faults can cut off. */
export const securityMachines = { admin: "changes access", guests: "guests" } as const;

/** Guests that are admitted or revoked at the same time. */
const concurrentGuests = 3;
const timeouts = { connectTimeoutMs: 1_000, requestTimeoutMs: 3_000 };
const outstandingMax = 100;

interface SecurityLoadOptions {
  readonly seed: string;
  readonly adminEnv: ClientEnv;
  readonly guestEnv: ClientEnv;
  readonly nodes: readonly SimNode[];
  readonly checks: CheckCounts;
  readonly ledger: Ledger;
  /** The newest image that any node has applied. */
  readonly latest: () => MetadataImage;
  readonly onViolation: (violation: unknown) => void;
}

export class SecurityLoad {
  readonly #options: SecurityLoadOptions;
  readonly #random: SeededRandom;
  readonly #resident = new Guest("resident", "SCRAM-SHA-512");
  readonly #guests = [this.#resident];
  readonly #lastImages = new Map<number, MetadataImage>();
  readonly #running: Promise<void>[] = [];
  #isOver = false;

  constructor(options: SecurityLoadOptions) {
    this.#options = options;
    this.#random = new SeededRandom(options.seed).fork("guests");
  }

  get #bootstrap(): string {
    return this.#options.nodes.map(({ name }) => `${name}:${securePort}`).join(",");
  }

  async prepare(): Promise<void> {
    const { adminEnv, nodes } = this.#options;
    const admin = new AdminClient(adminEnv, { bootstrap: this.#bootstrap, sasl: administrator });
    const configs = { "min.insync.replicas": "2" };
    await admin.createTopics([{ name: guardedTopic, partitions: 2, replicationFactor: 3, configs }]);
    await admin.close();
    for (const step of ["createUser", "allow"] as const)
      await this.#carryOut(this.#resident, step, this.#random);
    while (this.#resident.admittedOn.size < nodes.length) await sleep(adminEnv.clock, 10);
  }

  begin(): void {
    this.#start(this.#produce());
    this.#visit(this.#resident, () => false);
    for (let slot = 0; slot < concurrentGuests; slot++)
      this.#start(this.#admitAndRevoke(this.#random.fork(`lane ${slot}`)));
  }

  async end(): Promise<void> {
    this.#isOver = true;
    for (const running of this.#running) await running;
  }

  afterEvent(node: SimNode): void {
    const image = node.running?.image;
    if (image === undefined || this.#lastImages.get(node.id) === image) return;
    this.#lastImages.set(node.id, image);
    for (const guest of this.#guests) guest.see(node.id, image, this.#options.checks);
  }

  #start(work: Promise<void>): void {
    this.#running.push(work.catch(this.#options.onViolation));
  }

  // ---- The administrator ----

  async #admitAndRevoke(random: SeededRandom): Promise<void> {
    const { clock } = this.#options.adminEnv;
    while (!this.#isOver) {
      const guest = new Guest(
        `guest-${this.#guests.length}`,
        random.pick(["SCRAM-SHA-256", "SCRAM-SHA-512"]),
      );
      this.#guests.push(guest);
      for (const step of ["createUser", "allow"] as const) await this.#carryOut(guest, step, random);
      let leavesAtMs = Number.POSITIVE_INFINITY;
      this.#visit(guest, () => clock.monotonicMs() > leavesAtMs);
      await sleep(clock, random.between(100, 2_000));
      guest.revocation = random.pick(["deleteUser", "deleteAcl", "deny", null]);
      if (guest.revocation !== null) await this.#carryOut(guest, guest.revocation, random);
      leavesAtMs = clock.monotonicMs() + random.between(300, 4_000);
    }
  }

  /** Admin would hide which broker responded, and whether an earlier attempt may still be carried out. */
  async #carryOut(guest: Guest, step: Step, random: SeededRandom): Promise<void> {
    const { adminEnv, nodes, checks, latest } = this.#options;
    const settings = { ...timeouts, clientId: "changes access", sasl: administrator };
    for (; ; await sleep(adminEnv.clock, 100)) {
      const node = random.pick(nodes);
      const connection = await this.#open(adminEnv, node, settings);
      if (connection === null) continue;
      this.#checkPermitted(connection !== "refused", `${node.name} refused the administrator's login`);
      if (connection === "refused") continue;
      const { lives } = node;
      const code = await send(connection, guest, step, adminEnv).catch(ifFault(ErrorCode.REQUEST_TIMED_OUT));
      connection.close();
      if (code === ErrorCode.REQUEST_TIMED_OUT) {
        guest.doubtful.add(step);
        continue;
      }
      // A broker that lags does not know that the user existed, and cannot tell that it deleted it itself.
      const isRepeated = code === ErrorCode.RESOURCE_NOT_FOUND && step === "deleteUser";
      this.#checkPermitted(
        code === ErrorCode.NONE || isRepeated,
        `${step} of ${guest.name}: ${errorName(code)}`,
      );
      guest.acknowledged.set(step, latest().end);
      if (node.lives !== lives || node.running === null || !guest.isLasting(step)) return;
      checks.hold(
        "security: a broker has applied a change before it acknowledges it",
        guest.shows(node.running.image, step),
        () => `${node.name} acknowledged ${step} of ${guest.name}, which its image lacks`,
      );
      return;
    }
  }

  /** Null after a fault. */
  async #open(
    env: ClientEnv,
    { name: host }: SimNode,
    settings: Parameters<typeof Connection.open>[2],
  ): Promise<Connection | "refused" | null> {
    try {
      return await Connection.open(env, { host, port: securePort }, settings);
    } catch (error) {
      return hasClientCode(error, "AUTHENTICATION_FAILED") ? "refused" : ifFault(null)(error);
    }
  }

  #checkPermitted(holds: boolean, text: string): void {
    this.#options.checks.hold("security: a permitted client is never refused", holds, () => text);
  }

  // ---- The guests ----

  #visit(guest: Guest, hasLeft: () => boolean): void {
    for (const node of this.#options.nodes) this.#start(this.#keepRequesting(guest, node, hasLeft));
  }

  async #keepRequesting(guest: Guest, node: SimNode, hasLeft: () => boolean): Promise<void> {
    const { guestEnv: env, checks } = this.#options;
    const random = this.#random.fork(`${guest.name} at ${node.name}`);
    const sasl = loginOf(guest, random.chance(0.3));
    const settings = { ...timeouts, clientId: guest.name, sasl };
    let connection: Connection | null = null;
    for (; !this.#isOver && !hasLeft(); await sleep(env.clock, random.between(20, 400))) {
      const wasAdmitted = guest.admittedOn.has(node.id);
      const wasRevoked = guest.revokedOn.has(node.id) && guest.isLasting(guest.revocation!);
      const opened: Connection | "refused" | null = connection ?? (await this.#open(env, node, settings));
      const outcome: Outcome | null = opened instanceof Connection ? await probe(opened, random) : opened;
      connection = opened instanceof Connection ? opened : null;
      if (outcome === null || outcome === "refused" || random.chance(0.05)) {
        connection?.close();
        connection = null;
      }
      if (outcome === null) continue;
      if (wasAdmitted && guest.revocation === null)
        this.#checkPermitted(outcome === "allowed", `${guest.name} was ${outcome} by ${node.name}`);
      if (!wasRevoked) continue;
      checks.hold(
        "security: a broker allows nothing after it has applied the revocation",
        outcome !== "allowed",
        () => `${node.name} allowed a request of ${guest.name} after ${guest.revocation}`,
      );
    }
    connection?.close();
  }

  async #produce(): Promise<void> {
    const { guestEnv: env, ledger, onViolation } = this.#options;
    const random = this.#random.fork("producer");
    const sasl = loginOf(this.#resident, false);
    const producer = new ProducerClient(env, { bootstrap: this.#bootstrap, sasl, acks: "all", lingerMs: 5 });
    let outstanding = 0;
    const failed = (error: Error): void => {
      try {
        const isRefusal = /AUTHENTICATION|AUTHORIZATION/.test(
          `${"code" in error && error.code} ${error.message}`,
        );
        this.#checkPermitted(!isRefusal, `the resident's producer failed: ${error.message}`);
      } catch (violation) {
        onViolation(violation);
      }
    };
    for (let number = 0; !this.#isOver; number++) {
      await sleep(env.clock, random.between(5, 50));
      if (outstanding >= outstandingMax) continue;
      const key = `key-${random.below(4)}`;
      const record = ledger.send({ topic: guardedTopic, key, number, producer: "resident", isSafe: true });
      outstanding++;
      await producer.enqueue({ topic: guardedTopic, key, value: `${record.id} x` }, (error, delivery) => {
        outstanding--;
        if (error === null) return ledger.acknowledge(record, delivery!);
        ledger.fail(record);
        failed(error);
      });
    }
    await producer.flush();
    await producer.close();
  }
}

/** "refused" is about the login, and "denied" about the ACLs. */
type Outcome = "allowed" | "denied" | "refused";

function loginOf({ name: username, password, mechanism }: Guest, isPlain: boolean) {
  const scram = mechanism === "SCRAM-SHA-256" ? "scram-sha-256" : "scram-sha-512";
  return { mechanism: isPlain ? "plain" : scram, username, password } as const;
}

/** A handler for rejections that returns `value` if a fault explains the error. */
function ifFault<T>(value: T): (error: unknown) => T {
  return (error) => {
    if (error instanceof ClientError && isRetriable(error)) return value;
    throw error;
  };
}

/** Each sends a request about the guarded topic, and resolves with its error code. */
const probes: readonly ((connection: Connection) => Promise<number>)[] = [
  async (connection) => {
    const request = { topics: [{ name: guardedTopic }], allowAutoTopicCreation: false };
    return (await connection.request(apis.Metadata, request)).topics[0]!.errorCode;
  },
  async (connection) => {
    // The partition does not exist, so every broker can answer, and nothing is written.
    const topicData = [{ name: guardedTopic, partitionData: [{ index: 99, records: null }] }];
    const request = { acks: 1, timeoutMs: 1_000, topicData };
    const { responses } = await connection.request(apis.Produce, request, { versions: { max: 11 } });
    return responses[0]!.partitionResponses[0]!.errorCode;
  },
  async (connection) => {
    const topics = [{ topic: guardedTopic, partitions: [{ partition: 0, partitionMaxBytes: 100 }] }];
    const response = await connection.request(apis.Fetch, { topics }, { versions: { max: 12 } });
    return response.errorCode || response.responses[0]!.partitions[0]!.errorCode;
  },
];

/** Null after a fault, and for errors that a broker also returns before it has checked the ACLs. */
async function probe(connection: Connection, random: SeededRandom): Promise<Outcome | null> {
  try {
    const code = await random.pick(probes)(connection);
    if (code === ErrorCode.TOPIC_AUTHORIZATION_FAILED) return "denied";
    return code === ErrorCode.NONE || code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ? "allowed" : null;
  } catch (error) {
    return hasClientCode(error, "AUTHENTICATION_FAILED") ? "refused" : ifFault(null)(error);
  }
}

/** Resolves with the error code. */
async function send(connection: Connection, guest: Guest, step: Step, env: ClientEnv): Promise<number> {
  if (step === "deleteAcl") {
    const request = { filters: [filterToFields(guest.acl("ALLOW"))] };
    return (await connection.request(apis.DeleteAcls, request)).filterResults[0]!.errorCode;
  }
  if (step === "allow" || step === "deny") {
    const { patternType, ...fields } = aclToFields(guest.acl(step === "allow" ? "ALLOW" : "DENY"));
    const request = { creations: [{ ...fields, resourcePatternType: patternType }] };
    return (await connection.request(apis.CreateAcls, request)).results[0]!.errorCode;
  }
  const user = { name: guest.name, mechanism: scramMechanismCodes[guest.mechanism] };
  const upsertions = [];
  if (step === "createUser") {
    // A repeated attempt writes the same credential, so it does not look like a new password.
    const salt = new TextEncoder().encode(`salt of ${guest.name}`);
    const { min: iterations } = scramIterations;
    const keys = new ScramKeys(env.hashes, guest.mechanism);
    const saltedPassword = await keys.saltPassword(guest.password, salt, iterations);
    upsertions.push({ ...user, iterations, salt, saltedPassword });
  }
  const request = { upsertions, deletions: step === "deleteUser" ? [user] : [] };
  return (await connection.request(apis.AlterUserScramCredentials, request)).results[0]!.errorCode;
}
