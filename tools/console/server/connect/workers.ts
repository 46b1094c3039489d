// Finds the Connect workers in their groups, and decides which one the console calls. With
// `--connect` that is the given one alone. An address that was found never gets a login.
import { openAccess } from "../../../../base/real/http-client.ts";
import { parseBootstrap } from "../../../../client/core.ts";
import type { GroupListing } from "../../../../client/index.ts";
import { apis } from "../../../../proto/kafka/apis.ts";
import { ClusterState } from "../cluster/cluster-state.ts";
import type { ConsoleContext } from "../context.ts";
import { GroupState } from "../groups/group-state.ts";
import type { ConnectTarget } from "../options.ts";
import { type Problem, ProblemError, problemOf } from "../problem.ts";
import { Source, Sources } from "../source.ts";
import { TopicOwners } from "../topics/owners.ts";
import { Connectors } from "./connectors.ts";
import { mayCall, publishedUrl } from "./published.ts";
import { fieldsOf, Worker } from "./worker.ts";

export interface FoundWorker {
  /** Null for a standalone worker. */
  readonly group: string | null;
  /** Its Connect cluster, in words. */
  readonly cluster: string;
  readonly url: string;
  /** False if the console may not call it. */
  readonly isCalled: boolean;
  /** Why a call failed. */
  readonly problem: Problem | null;
}

export interface WorkerSearch {
  /** The worker that the console calls. */
  readonly url: string | null;
  /** The Connect cluster that the console manages, even while that has no worker. */
  readonly cluster: string | null;
  readonly workers: readonly FoundWorker[];
  /** The groups of Connect that have no members. */
  readonly deserted: readonly string[];
  /** A topic of Connect exists, but no worker is known. A standalone one may be running. */
  readonly hasTracesOnly: boolean;
  /** Why workers may be missing. */
  readonly problem: Problem | null;
}

const groupsMax = 20;
const workersMax = 50;
const probeMs = 5_000;
const standalone = "the standalone worker";

const portOf = (url: string | null): string | undefined => URL.parse(url ?? "")?.port;

export class Workers {
  readonly search = new Source(() => this.#search(), 2_000);
  readonly connectorList = new Source(async () => (await this.connectors()).list());
  readonly views = new Sources(async (name) => (await this.connectors()).describe(name));
  readonly offsets = new Sources(async (name) => (await this.connectors()).offsets(name));
  readonly logs = new Sources(async (name) => (await this.connectors()).logs(name));
  readonly #clusterIds = new Sources((url) => this.#clusterIdAt(url));
  readonly #context: ConsoleContext;
  #chosen: { readonly target: ConnectTarget; readonly connectors: Connectors } | null = null;
  /** By group. A group that is rebalancing does not report its members' data. */
  #published = new Map<string, readonly string[]>();
  /** The Connect cluster that the console keeps to. */
  #cluster: string | null = null;
  /** The Connect cluster whose data is cached. */
  #loaded: string | null = null;

  constructor(context: ConsoleContext) {
    this.#context = context;
    const { connect } = context.options;
    if (connect !== null) this.#choose(connect, `the worker at ${connect.url}`);
  }

  get target(): ConnectTarget | null {
    return this.#chosen?.target ?? null;
  }

  async connectors(): Promise<Connectors> {
    if (this.#chosen === null) await this.search.read();
    if (this.#chosen !== null) return this.#chosen.connectors;
    if (this.#cluster !== null)
      throw new ProblemError("unavailable", `The console cannot reach ${this.#cluster}.`);
    throw new ProblemError("unsupported", "No Connect worker was found. Name one with --connect URL.");
  }

  /** For a change. `shown` is the Connect cluster that the visitor's page showed. */
  async connectorsOf(shown: string | undefined): Promise<Connectors> {
    if (this.#context.options.connect === null) await this.#searchNow();
    if (this.#chosen === null && this.#cluster !== null)
      throw new ProblemError("conflict", `The console cannot reach ${this.#cluster}. Nothing was changed.`);
    const connectors = await this.connectors();
    if (shown === undefined || shown === connectors.cluster) return connectors;
    throw new ProblemError(
      "conflict",
      `This page was opened for ${shown}, but the console manages ${connectors.cluster}. ` +
        "Nothing was changed. Reload the page.",
    );
  }

  /** Switches to another Connect cluster, at a visitor's request. */
  async manage(cluster: string): Promise<void> {
    const { workers } = await this.#searchNow();
    if (!workers.some((one) => one.cluster === cluster && one.isCalled && one.problem === null))
      throw new ProblemError("conflict", `The console cannot reach ${cluster}.`);
    this.#cluster = cluster;
    this.#chooseAmong(workers);
    this.search.outdate();
  }

  /** Since the last search, a worker of another Connect cluster may have taken the address. */
  async #searchNow(): Promise<WorkerSearch> {
    const { list } = this.#context.shared(GroupState);
    list.expire();
    await list.readFresh();
    this.search.expire();
    const { data, problem } = await this.search.readFresh();
    if (problem !== null) throw new ProblemError(problem.kind, problem.message);
    return data;
  }

  #choose(target: ConnectTarget, cluster: string): void {
    this.#cluster ??= cluster;
    if (target.url === this.target?.url && cluster === this.#loaded) return;
    const { closing, options } = this.#context;
    const connectors = new Connectors(new Worker(target, closing), options.builtIns, cluster);
    this.#chosen = { target, connectors };
    if (this.#loaded !== null && this.#loaded !== cluster)
      for (const source of [this.connectorList, this.views, this.offsets, this.logs]) source.clear();
    this.#loaded = cluster;
    this.connectorList.outdate();
  }

  async #search(): Promise<WorkerSearch> {
    const { connect, connection, dev } = this.#context.options;
    const [{ data: cluster }, list] = await Promise.all([
      this.#context.shared(ClusterState).brokers.read(),
      this.#context.shared(GroupState).list.read(),
    ]);
    let problem = list.problem ?? list.data.problem;
    const groups = list.data.groups.filter(({ protocolType }) => protocolType === "connect");
    const published = groups.slice(0, groupsMax).map(async (group) => {
      const urls = await this.#urlsIn(group).catch((error: unknown) => {
        problem ??= problemOf(error);
        return null;
      });
      return [group.groupId, urls ?? this.#published.get(group.groupId) ?? []] as const;
    });
    this.#published = new Map(await Promise.all(published));
    const hosts = [...parseBootstrap(connection.bootstrap), ...cluster.brokers].map(({ host }) => host);
    const members = [...this.#published].flatMap(([group, urls]) => urls.map((url) => ({ group, url })));
    const workers = await Promise.all(
      members.slice(0, workersMax).map(async ({ group, url }): Promise<FoundWorker> => {
        const isCalled = connect === null && mayCall(url, { hosts, isDev: dev !== null });
        const problem = isCalled ? await this.#probe(url, cluster.clusterId) : null;
        return { group, cluster: `the group ${group}`, url, isCalled, problem };
      }),
    );
    const hasTraces = connect === null && (groups.length > 0 || (await this.#hasTopic()));
    const url = hasTraces ? this.#unclaimedUrl(groups) : null;
    if (url !== null && (await this.#probe(url, cluster.clusterId)) === null)
      workers.push({ group: null, cluster: standalone, url, isCalled: true, problem: null });
    if (connect === null) this.#chooseAmong(workers);
    const hasTracesOnly = hasTraces && groups.length === 0 && workers.length === 0;
    const deserted = groups.filter(({ state }) => state === "Empty").map(({ groupId }) => groupId);
    return {
      url: this.target?.url ?? null,
      cluster: this.#chosen?.connectors.cluster ?? this.#cluster,
      workers,
      deserted,
      hasTracesOnly,
      problem,
    };
  }

  async #hasTopic(): Promise<boolean> {
    const { data } = await this.#context.shared(TopicOwners).source.readFresh();
    return data.values().some(({ kind }) => kind === "connect");
  }

  /**
   * The URL at which a standalone worker may run. Null if it could belong to a group, including one that has
   * not reported its workers yet.
   */
  #unclaimedUrl(groups: readonly GroupListing[]): string | null {
    const isClaimed = groups.some(({ groupId, state }) => {
      const urls = this.#published.get(groupId) ?? [];
      return urls.length === 0 ? state !== "Empty" : urls.some((url) => this.#hasStandalonePort(url));
    });
    return isClaimed ? null : this.#context.options.standaloneUrl;
  }

  #hasStandalonePort(url: string): boolean {
    return portOf(url) === portOf(this.#context.options.standaloneUrl);
  }

  /**
   * Only a read-only console switches to another Connect cluster by itself, because that one may have
   * connectors of the same names.
   */
  #chooseAmong(workers: readonly FoundWorker[]): void {
    const { dev, isReadOnly } = this.#context.options;
    // A group still lists a worker that has died, whose port a worker of another group may have taken.
    const isShared = ({ url, group }: FoundWorker): boolean =>
      workers.some((other) => other.url === url && other.group !== group);
    const usable = workers.filter((one) => one.isCalled && one.problem === null && !isShared(one));
    // A worker responds before it has joined its group, and until then it looks like a standalone one.
    if (this.#cluster === standalone)
      this.#cluster = usable.find(({ url }) => this.#hasStandalonePort(url))?.cluster ?? standalone;
    const own = usable.filter(({ cluster }) => cluster === this.#cluster);
    const choices = own.length === 0 && (this.#cluster === null || isReadOnly) ? usable : own;
    const best = choices.find(({ url }) => url === this.target?.url) ?? choices[0];
    if (best !== undefined)
      this.#choose({ url: best.url, access: openAccess, mayEdit: dev !== null }, best.cluster);
    else if (this.#chosen !== null) {
      this.#chosen = null;
      this.connectorList.outdate();
    }
  }

  /** Null while the group rebalances. */
  async #urlsIn({ groupId, coordinatorId, state }: GroupListing): Promise<string[] | null> {
    if (state === "Empty") return [];
    const { groups } = await this.#context
      .shared(ClusterState)
      .probe.onBroker(coordinatorId, "groups", (one) =>
        one.request(apis.DescribeGroups, { groups: [groupId] }),
      );
    if (groups[0]?.groupState !== "Stable") return null;
    const urls = groups[0].members.flatMap(({ memberMetadata }) => publishedUrl(memberMetadata) ?? []);
    return [...new Set(urls)].sort();
  }

  async #probe(url: string, clusterId: string | null): Promise<Problem | null> {
    try {
      const { data, problem } = await this.#clusterIds.read(url);
      if (problem !== null || data === clusterId) return problem;
      return { kind: "unavailable", message: `The server at ${url} is not a worker of this cluster.` };
    } catch (error) {
      return problemOf(error);
    }
  }

  async #clusterIdAt(url: string): Promise<unknown> {
    const worker = new Worker({ url, access: openAccess }, this.#context.closing);
    return fieldsOf(await worker.request("/", { timeoutMs: probeMs })).kafka_cluster_id;
  }
}
