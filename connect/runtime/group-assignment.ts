// shell: what a worker is assigned in its group. Members report what they run, the leader assigns the
// connectors and tasks, and each rebalance also shows them whether outdated tasks are still running anywhere.
//
// Anyone who may read the group can join it. A member counts as a worker only once it has written to the
// status topic. Until then it gets no work, requests or probes, and its assignments are not followed.

import type { Timer } from "../../base/ports/clock.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import { sleep, withTimeout } from "../../base/with-timeout.ts";
import { murmur2, readConnection } from "../../client/core.ts";
import { isHttpUrl, readMemberData } from "../../client/shells.ts";
import type { WorkerSettings } from "../config/worker-settings.ts";
import type { Config } from "../options.ts";
import type { ConnectorEntry } from "../state/config-state.ts";
import { type Peer, PeerProbes } from "../state/peer-probes.ts";
import type { WorkName } from "../state/status-table.ts";
import { WorkAssignor } from "../state/work-assignor.ts";
import type { ConnectState } from "./connect-state.ts";
import { type GroupMemberData, WorkerGroup } from "./worker-group.ts";

const probeMs = 400;
/** How long an announcement may take to reach the other workers. */
const announcementMs = 3_000;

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
const hashOf = (config: Config | undefined): number => murmur2(encode(config ?? null));

const areTexts = (items: readonly unknown[]): boolean => items.every((item) => typeof item === "string");

const isSubscription = ({ workerId, url, version, owned, tasks = [] }: Subscription): boolean =>
  isHttpUrl(url) &&
  Number.isInteger(version) &&
  areTexts(owned) &&
  areTexts([workerId]) &&
  tasks.every((task) => Array.isArray(task) && areTexts([task[0]]) && Number.isInteger(task[1]));

const isAssignment = ({ leader, peers, version, work, draining = [] }: Assignment): boolean =>
  peers.concat(leader).every(({ url }) => isHttpUrl(url)) &&
  Number.isInteger(version) &&
  areTexts(work) &&
  areTexts(draining);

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
  /** From a leader that has not announced itself. The assignment is null if it was unreadable. */
  #untrustedLeader: { leaderId: string; assignment: Assignment | null; sinceMs: number } | null = null;
  /** The addresses of the members that this worker, as the leader, has left without work. */
  #unannounced: readonly string[] = [];
  /** The members to which this worker has last announced itself. */
  #audience = "";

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
      onAssigned: (bytes, { id, leaderId }) => {
        const assignment = readMemberData(bytes, isAssignment);
        const sinceMs =
          this.#untrustedLeader?.leaderId === leaderId
            ? this.#untrustedLeader.sinceMs
            : env.clock.monotonicMs();
        const audience = JSON.stringify(assignment?.peers ?? []);
        // Compaction may have removed the announcement before a new member could read it.
        if (audience !== this.#audience) void this.#announce(audience);
        if (assignment !== null && (id === leaderId || this.#isPeer(assignment.leader.url))) {
          this.#follow(assignment, id === leaderId);
        } else {
          this.#isLeader = false;
          this.#untrustedLeader = { leaderId, assignment, sinceMs };
        }
      },
      onLost: (reason) => {
        env.log.warn({ reason }, "this worker has lost its place in the group and is stopping its tasks");
        this.#set(null, false);
        onChange();
      },
      onError,
    });
  }

  #isPeer(url: string): boolean {
    return this.#deps.state.workers.has(url);
  }

  #announce(audience: string): Promise<void> {
    this.#audience = audience;
    return this.#deps.state.workers.announce(
      this.#deps.url,
      () => this.#audience === audience && !this.#isClosed,
    );
  }

  #follow(assignment: Assignment, isLeader: boolean): void {
    this.#set(assignment, isLeader);
    this.#hasJoined = true;
    // The leader may have read more of the config topic since it made the assignment.
    this.rebalanceIfOutdated();
    this.#deps.onChange();
  }

  #set(assignment: Assignment | null, isLeader: boolean): void {
    this.#untrustedLeader = null;
    this.#assignment = assignment;
    this.#units = new Set(assignment?.work);
    this.#isLeader = isLeader;
  }

  get isLeader(): boolean {
    return this.#isLeader;
  }

  get leaderUrl(): string | null {
    return this.#untrustedLeader === null ? (this.#assignment?.leader.url ?? null) : null;
  }

  get leaderProblem(): string | null {
    return this.#untrustedLeader && `because the leader ${this.#unannouncedText()}`;
  }

  #unannouncedText(): string {
    const { groupId, settings } = this.#deps;
    const proof = `has not shown that it is a worker of ${groupId} by writing to ${settings.topics.statuses}`;
    return `${proof}; upgrade it if it is an older worker, or else revoke its right to read the group`;
  }

  get generation(): number {
    return this.#group.generation;
  }

  get absence(): Error | null {
    return this.#group.absence;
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
    const readable = joined.flatMap(({ memberId, data }) => {
      const subscription = readMemberData(data, isSubscription);
      return subscription === null ? [] : [{ ...subscription, memberId }];
    });
    const members = readable.filter((member) => member.memberId === ownId || this.#isPeer(member.url));
    this.#unannounced = readable.filter((member) => !members.includes(member)).map((member) => member.url);
    if (members.length < joined.length)
      env.log.warn({}, `a member gets no work, because it ${this.#unannouncedText()}`);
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
    const work = new Map(assignments.map((one) => [one.memberId, one.work]));
    return new Map(
      joined.map(({ memberId }) => [memberId, encode({ ...common, work: work.get(memberId) ?? [] })]),
    );
  }

  /** Acts on announcements that came after the rebalance, and deposes a leader that makes none. */
  async #checkUnannounced(): Promise<void> {
    const { env, url } = this.#deps;
    if (this.#isLeader && this.#unannounced.some((member) => this.#isPeer(member))) {
      this.#unannounced = [];
      this.rejoin();
    }
    if (this.#untrustedLeader === null) return;
    const { leaderId, assignment, sinceMs } = this.#untrustedLeader;
    if (assignment !== null && this.#isPeer(assignment.leader.url)) return this.#follow(assignment, false);
    // If this worker's own announcement is missing too, the topic is at fault.
    if (!this.#isPeer(url) || env.clock.monotonicMs() - sinceMs < announcementMs) return;
    this.#untrustedLeader.sinceMs = env.clock.monotonicMs();
    env.log.warn({}, `removing the group's leader, because it ${this.#unannouncedText()}`);
    await this.#remove([{ memberId: leaderId }], "the leader is not known to be a worker");
  }

  async #remove(peers: readonly Pick<Peer, "memberId">[], reason: string): Promise<void> {
    const members = peers.map(({ memberId }) => ({ memberId }));
    await this.#deps.state.admin.removeGroupMembers(this.#deps.groupId, { members, reason }).catch(() => {});
  }

  /**
   * Joins the group and watches the other workers until `close`. The coordinator notices a dead worker only
   * after its session timeout, but its port refuses connections at once, so it can be removed sooner.
   */
  async run(): Promise<void> {
    const { env, url: ownUrl, isRefused, settings } = this.#deps;
    const probes = new PeerProbes(settings.sessionTimeoutMs);
    await withTimeout(env.clock, announcementMs, this.#announce(""), () => {});
    if (!this.#isClosed) this.#group.start();
    while (!this.#isClosed) {
      await sleep(env.clock, probeMs);
      if (!this.#isClosed) await this.#checkUnannounced();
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
      await this.#remove(dead, "nothing listens at the worker's address");
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#delay?.cancel();
    await this.#group.close();
  }
}
