// shell: what a worker is assigned in its group. Members report what they run, the leader assigns the
// connectors and tasks, and each rebalance also tells them whether outdated tasks are still running anywhere.

import type { Timer } from "../../base/ports/clock.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import { sleep } from "../../base/with-timeout.ts";
import { murmur2, readConnection } from "../../client/core.ts";
import type { WorkerSettings } from "../config/worker-settings.ts";
import type { Config } from "../options.ts";
import type { ConnectorEntry } from "../state/config-state.ts";
import { type Peer, PeerProbes } from "../state/peer-probes.ts";
import type { WorkName } from "../state/status-table.ts";
import { WorkAssignor } from "../state/work-assignor.ts";
import type { ConnectState } from "./connect-state.ts";
import { type GroupMemberData, WorkerGroup } from "./worker-group.ts";

const probeMs = 400;

export interface GroupAssignmentDeps {
  readonly env: ClientEnv;
  readonly settings: WorkerSettings;
  readonly groupId: string;
  readonly state: ConnectState;
  readonly workerId: string;
  readonly url: string;
  readonly isRefused: (url: string) => Promise<boolean>;
  /** What this worker runs, including what it is stopping. */
  readonly running: () => readonly (WorkName & { readonly config: Config })[];
  readonly onChange: () => void;
  readonly onError: (error: Error) => void;
}

/** What a member sends when it joins. Older workers leave out the optional fields, here and below. */
interface Subscription {
  readonly workerId: string;
  readonly url: string;
  /** How far it has read the config topic. */
  readonly version: number;
  readonly owned: readonly string[];
  readonly tasks?: readonly (readonly [connector: string, task: number, configHash: number])[];
}

interface Assignment {
  readonly leader: Peer;
  readonly peers: readonly Peer[];
  readonly version: number;
  readonly work: readonly string[];
  /** Connectors of which some member still runs a task with an earlier configuration. */
  readonly draining?: readonly string[];
}

const encode = (value: unknown): Uint8Array => new TextEncoder().encode(JSON.stringify(value));
const decode = <T>(bytes: Uint8Array): T => JSON.parse(new TextDecoder().decode(bytes)) as T;
const hashOf = (config: Config | undefined): number => murmur2(encode(config ?? null));

/** The name of a connector or task in the group's protocol. */
export function unitOf({ connector, task }: WorkName): string {
  return task === null ? `connector:${connector}` : `task:${connector}-${task}`;
}

function unitsOf(entries: readonly ConnectorEntry[]): string[] {
  return entries.flatMap(({ name, tasks, target }) =>
    [null, ...(target === "STOPPED" ? [] : tasks.keys())].map((task) => unitOf({ connector: name, task })),
  );
}

export class GroupAssignment {
  readonly #deps: GroupAssignmentDeps;
  readonly #assignor: WorkAssignor;
  readonly #group: WorkerGroup;
  #assignment: Assignment | null = null;
  #units: ReadonlySet<string> = new Set();
  #isLeader = false;
  #hasJoined = false;
  #isClosed = false;
  /** The last rebalance that this worker led. */
  #led = { units: new Set<string>(), assigned: new Set<string>(), workers: new Set<string>() };
  #delay: Timer | null = null;

  constructor(deps: GroupAssignmentDeps) {
    const { env, settings, groupId, workerId, onChange, onError } = deps;
    const given = { ...settings.connection, clientId: `connect-${workerId}` };
    this.#deps = deps;
    this.#assignor = new WorkAssignor(settings.rebalanceDelayMs);
    this.#group = new WorkerGroup({
      env,
      connection: readConnection("worker", given),
      groupId,
      sessionTimeoutMs: settings.sessionTimeoutMs,
      heartbeatMs: settings.heartbeatMs,
      data: () => encode(this.#subscription()),
      assign: (members, ownId) => this.#assign(members, ownId),
      onAssigned: (bytes, { isLeader }) => {
        this.#set(decode<Assignment>(bytes), isLeader);
        this.#hasJoined = true;
        // The leader may have read more of the config topic since it made the assignment.
        this.rebalanceIfOutdated();
        onChange();
      },
      onLost: (reason) => {
        env.log.warn({ reason }, "this worker has lost its place in the group and is stopping its tasks");
        this.#set(null, false);
        onChange();
      },
      onError,
    });
  }

  #set(assignment: Assignment | null, isLeader: boolean): void {
    this.#assignment = assignment;
    this.#units = new Set(assignment?.work);
    this.#isLeader = isLeader;
  }

  get isLeader(): boolean {
    return this.#isLeader;
  }

  get leaderUrl(): string | null {
    return this.#assignment?.leader.url ?? null;
  }

  get generation(): number {
    return this.#group.generation;
  }

  get hasJoined(): boolean {
    return this.#hasJoined;
  }

  isAssigned(work: WorkName): boolean {
    return this.#units.has(unitOf(work));
  }

  /** True if no member runs a task from before the connector's current tasks. */
  hasDrained({ name, tasksVersion }: ConnectorEntry): boolean {
    if (this.#assignment === null) return false;
    const { version, draining } = this.#assignment;
    return draining === undefined || (version >= tasksVersion && !draining.includes(name));
  }

  /** For the leader: true if the work waits for a worker that has left the group. */
  isAbandoned(work: WorkName, workerId: string): boolean {
    return !this.#led.workers.has(workerId) && !this.#led.assigned.has(unitOf(work));
  }

  rejoin(): void {
    this.#group.rejoin();
  }

  /** The leader starts a rebalance if there are new connectors or tasks. */
  rebalanceIfOutdated(): void {
    if (!this.#isLeader) return;
    const { connectors } = this.#deps.state.configs;
    const hasNewTasks = connectors.some(({ tasksVersion }) => tasksVersion > this.#assignment!.version);
    if (hasNewTasks || unitsOf(connectors).some((unit) => !this.#led.units.has(unit))) this.rejoin();
  }

  #subscription(): Subscription {
    const { workerId, url, state } = this.#deps;
    const running = this.#deps.running();
    const tasks = running.flatMap(({ connector, task, config }) =>
      task === null ? [] : [[connector, task, hashOf(config)] as const],
    );
    return { workerId, url, version: state.configs.version, owned: running.map(unitOf), tasks };
  }

  async #assign(joined: readonly GroupMemberData[], ownId: string): Promise<Map<string, Uint8Array>> {
    const { env, url, state } = this.#deps;
    const members = joined.map(({ memberId, data }) => ({ memberId, ...decode<Subscription>(data) }));
    // No barrier: a rebalance must end even if the topic refuses writes. Records that are read later cause
    // another rebalance.
    if (members.some(({ version }) => version > state.configs.version)) await state.readReportedConfigs();
    const units = unitsOf(state.configs.connectors);
    const { assignments, delayMs } = this.#assignor.assign(units, members, env.clock.monotonicMs());
    this.#led = {
      units: new Set(units),
      assigned: new Set(assignments.flatMap(({ work }) => work)),
      workers: new Set(members.map(({ workerId }) => workerId)),
    };
    this.#delay?.cancel();
    this.#delay = delayMs > 0 && !this.#isClosed ? env.clock.after(delayMs, () => this.rejoin()) : null;
    const outdated = members
      .flatMap(({ tasks = [] }) => tasks)
      .filter(([connector, task, hash]) => hash !== hashOf(state.configs.get(connector)?.tasks[task]));
    const common = {
      leader: { memberId: ownId, url },
      peers: members.map((member): Peer => ({ memberId: member.memberId, url: member.url })),
      version: state.configs.version,
      draining: [...new Set(outdated.map(([connector]) => connector))],
    };
    return new Map(assignments.map(({ memberId, work }) => [memberId, encode({ ...common, work })]));
  }

  /**
   * Joins the group and watches the other workers until `close`. The coordinator notices a dead worker only
   * after its session timeout, but its port refuses connections at once, so it can be removed sooner.
   */
  async run(): Promise<void> {
    const { env, url: ownUrl, isRefused, state, groupId, settings } = this.#deps;
    const probes = new PeerProbes(settings.sessionTimeoutMs);
    this.#group.start();
    while (!this.#isClosed) {
      await sleep(env.clock, probeMs);
      if (this.#assignment === null) continue;
      const { peers, leader } = this.#assignment;
      const watched = (this.#isLeader ? peers : [leader]).filter(({ url }) => url !== ownUrl);
      const results = await Promise.all(
        watched.map(async (peer) => ({ ...peer, isRefused: await isRefused(peer.url).catch(() => false) })),
      );
      const { dead, misconfigured } = probes.record(results, env.clock.monotonicMs());
      for (const { url } of misconfigured) {
        const problem = `cannot forward requests to the worker that advertises ${url}: nothing listens there`;
        env.log.warn({}, `${problem}; correct its rest.advertised.host.name and rest.advertised.port`);
      }
      if (dead.length === 0 || this.#isClosed) continue;
      env.log.warn({ members: dead.length }, "a worker has died; its tasks are being reassigned");
      const members = dead.map(({ memberId }) => ({ memberId }));
      const reason = "nothing listens at the worker's address";
      await state.admin.removeGroupMembers(groupId, { members, reason }).catch(() => {});
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#delay?.cancel();
    await this.#group.close();
  }
}
