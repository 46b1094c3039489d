// test: one node with an authorizer, in virtual time. `send` uses a plaintext listener, so its principal is
// User:ANONYMOUS; `call` hands a request to the gate as any principal.
import { vi } from "vitest";
import type { Env } from "../../base/ports/env.ts";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import type { RequestContext } from "../../proto/broker-api.ts";
import { BrokerError, type ErrorName, errorName } from "../../proto/errors.ts";
import { buildErrorResponse } from "../../proto/kafka/api.ts";
import {
  type ApiDefinition,
  apis,
  type RequestOf,
  type ResponseOf,
  type ServedApiName,
} from "../../proto/kafka/apis.ts";
import { decodeMessage, encodeMessage } from "../../proto/kafka/codec.ts";
import { decodeResponse, encodeRequest } from "../../proto/kafka/frames.ts";
import type { Input } from "../../proto/kafka/schema.ts";
import type { Peers } from "../../proto/peer/peer-api.ts";
import {
  type Acl,
  type AclOperation,
  anonymousPrincipal,
  clusterResourceName,
  type ResourceType,
} from "../../proto/security/acl.ts";
import { aclToFields, filterToFields } from "../../proto/security/admin-codes.ts";
import { resolveConfig } from "../../services/config/node-config.ts";
import { KafkaListeners } from "../../services/kafka/listeners.ts";
import { type RunningNode, startNode } from "../../services/node.ts";
import type { AuditEvent } from "../../services/security/audit-event.ts";
import { FrameClient } from "../broker/fake-broker.ts";

export const admin = "User:admin";

export type Need = readonly [AclOperation, ResourceType, string];
export type Body<Name extends ServedApiName> = Input<RequestOf<Name>>;

export const onTopic = (operation: AclOperation, name = "t"): Need => [operation, "TOPIC", name];
export const onGroup = (operation: AclOperation, name = "g"): Need => [operation, "GROUP", name];
export const onId = (operation: AclOperation, name = "x"): Need => [operation, "TRANSACTIONAL_ID", name];
export const onCluster = (operation: AclOperation): Need => [operation, "CLUSTER", clusterResourceName];

export function allow([operation, resourceType, resourceName]: Need, principal = anonymousPrincipal): Acl {
  return {
    principal,
    host: "*",
    operation,
    permission: "ALLOW",
    resourceType,
    resourceName,
    patternType: "LITERAL",
  };
}

export const deny = (need: Need): Acl => ({ ...allow(need), permission: "DENY" });

/** The distinct errors anywhere in a response. */
export function errorsIn(value: unknown): ErrorName[] {
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return [];
  const found = Object.entries(value).flatMap(([field, inner]): ErrorName[] =>
    /^(errorCode|partitionErrorCode)$/.test(field) && inner !== 0 ? [errorName(inner)] : errorsIn(inner),
  );
  return [...new Set(found)];
}

const noPeers: Peers = {
  connect: () => {
    throw new Error("there is no other node");
  },
};
const within = { withinMs: 60_000 };

export class GateFixture {
  readonly world = createVirtualWorld({ seed: 1 });
  readonly events: AuditEvent[] = [];
  node!: RunningNode;
  readonly #machine = this.world.addNode("n1");
  readonly #clientEnv: Env = this.world.addNode("client").start();
  readonly #settings: readonly string[];
  #client: FrameClient | null = null;

  private constructor(settings: readonly string[]) {
    this.#settings = settings;
  }

  /** With the topics "t" and "hidden", and a coordinator for groups and transactions. */
  static async start(...settings: string[]): Promise<GateFixture> {
    const fixture = new GateFixture(settings);
    await fixture.#open();
    await fixture.begin();
    await fixture.createTopics("t", "hidden");
    for (const keyType of [0, 1]) await fixture.call("FindCoordinator", { keyType, coordinatorKeys: ["g"] });
    await fixture.until(async () => {
      const lists = [await fixture.call("ListGroups", {}), await fixture.call("ListTransactions", {})];
      return errorsIn(lists).length === 0;
    });
    return fixture;
  }

  /** Kills the node, and starts it up to the point where it listens but has no metadata. */
  async restart(): Promise<void> {
    this.#machine.crash({ kind: "process" });
    this.#client = null;
    await this.#open();
  }

  async begin(): Promise<void> {
    const listeners = [{ name: "PLAINTEXT", host: "n1", port: 9092 }];
    await this.world.run(this.node.begin({ listeners, peer: { host: "n1", port: 1 } }), within);
    await this.until(() => this.node.notReady().length === 0);
  }

  async #open(): Promise<void> {
    const config = resolveConfig({
      overrides: [
        ...["node.id=1", "log.dirs=/data", "cluster.id=AAAAAAAAAAAAAAAAAAAAAw"],
        ...["listeners=PLAINTEXT://n1:9092", "controller.quorum.voters=1@n1:1"],
        ...["offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"],
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        `super.users=${admin}`,
        ...this.#settings,
      ],
    });
    const env = this.#machine.start();
    this.node = await this.world.run(startNode(config, env, noPeers), within);
    vi.spyOn(this.node.audit, "add").mockImplementation((event) => void this.events.push(event));
    await this.world.run(KafkaListeners.open({ ...config, env, broker: this.node.broker! }), within);
  }

  async until(isReached: () => boolean | Promise<boolean>): Promise<void> {
    for (let tries = 0; !(await isReached()); tries++) {
      if (tries === 2_000) throw new Error(`never reached: ${isReached}`);
      await this.pass(5);
    }
  }

  /** Lets virtual time pass. */
  pass(ms: number): Promise<void> {
    return this.world.run(new Promise<void>((resolve) => this.#clientEnv.clock.after(ms, resolve)), within);
  }

  /** Null: the broker closed the connection instead of answering. */
  async send<Name extends ServedApiName>(
    name: Name,
    body: Body<Name>,
    version = apis[name].offered.max,
  ): Promise<ResponseOf<Name> | null> {
    const api = apiOf(name);
    if (this.#client?.isClosed !== false) {
      const connecting = this.#clientEnv.network.connect({ host: "n1", port: 9092, timeoutMs: 1_000 });
      this.#client = new FrameClient(await this.world.run(connecting, within));
    }
    const client = this.#client;
    client.send(encodeRequest({ api, version, correlationId: 1, clientId: "test", body }));
    await this.until(() => client.frames.length > 0 || client.isClosed);
    const frame = client.frames.shift();
    return frame === undefined ? null : decodeResponse(api, version, frame).body;
  }

  call<Name extends ServedApiName>(
    name: Name,
    body: Body<Name>,
    context: Partial<RequestContext> = {},
  ): Promise<ResponseOf<Name>> {
    return this.world.run(this.begun(name, body, context), within);
  }

  /** Like `call`, but no time passes. */
  async begun<Name extends ServedApiName>(
    name: Name,
    body: Body<Name>,
    given: Partial<RequestContext> = {},
  ): Promise<ResponseOf<Name>> {
    const api = apiOf(name);
    const context: RequestContext = {
      principal: admin,
      clientId: "test",
      clientHost: "/10.0.0.1",
      listenerName: "PLAINTEXT",
      apiVersion: apis[name].offered.max,
      signal: { cancelled: false, onCancel: () => () => {} },
      ...given,
    };
    const { apiVersion } = context;
    const request = decodeMessage(api.request, apiVersion, encodeMessage(api.request, apiVersion, body));
    const operations = this.node.broker as unknown as Record<string, (...args: unknown[]) => Promise<never>>;
    const pending = Promise.resolve(operations[api.operation]!(request, context));
    const response = await pending.catch((error: unknown) => {
      const carried = error instanceof BrokerError ? buildErrorResponse(api, request, error) : null;
      if (carried === null) throw error;
      return carried as Input<ResponseOf<Name>>;
    });
    return decodeMessage(api.response, apiVersion, encodeMessage(api.response, apiVersion, response));
  }

  /** Replaces all ACLs, and forgets the audit events so far. */
  async setAcls(acls: readonly Acl[]): Promise<void> {
    const creations = acls.map(aclToFields).map((acl) => ({ ...acl, resourcePatternType: acl.patternType }));
    const errors = errorsIn([
      await this.call("DeleteAcls", { filters: [filterToFields({})] }),
      await this.call("CreateAcls", { creations }),
    ]);
    if (errors.length > 0) throw new Error(`the ACLs were not set: ${errors}`);
    this.events.length = 0;
  }

  async createTopics(...names: string[]): Promise<void> {
    const topics = names.map((name) => ({ name, numPartitions: 1, replicationFactor: 1 }));
    await this.call("CreateTopics", { topics });
  }

  topicId(name: string): string {
    return this.node.image.topicIdsByName.get(name)!;
  }

  /** The accesses of the denials, or of those that audit mode let pass. */
  denials(kind: "denied" | "wouldDeny" = "denied"): Need[] {
    return this.events.flatMap((event): Need[] =>
      "operation" in event && event.kind === kind
        ? [[event.operation, event.resourceType, event.resourceName]]
        : [],
    );
  }
}

function apiOf<Name extends ServedApiName>(name: Name): ApiDefinition<RequestOf<Name>, ResponseOf<Name>> {
  return apis[name] as unknown as ApiDefinition<RequestOf<Name>, ResponseOf<Name>>;
}
