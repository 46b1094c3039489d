// adapter: finds the Connect workers in their groups, and decides which one the console calls. With
// `--connect` that is the given one alone. An address that was found never gets a login.
import { openAccess } from "../../../base/real/http-client.ts";
import { parseBootstrap } from "../../../client/core.ts";
import type { GroupListing } from "../../../client/index.ts";
import { apis } from "../../../proto/kafka/apis.ts";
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
  readonly url: string;
  /** False if the console may not call it. */
  readonly isCalled: boolean;
  /** Why a call failed. */
  readonly problem: Problem | null;
}

export interface WorkerSearch {
  /** The worker that the console calls. */
  readonly url: string | null;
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

export class Workers {
  readonly search = new Source(() => this.#search(), 2_000);
  readonly connectorList = new Source(async () => (await this.connectors()).list());
  readonly #clusterIds = new Sources((url) => this.#clusterIdAt(url));
  readonly #context: ConsoleContext;
  #chosen: { readonly target: ConnectTarget; readonly connectors: Connectors } | null = null;
  /** By group. A group that is rebalancing does not report its members' data. */
  #published = new Map<string, readonly string[]>();
  #group: string | null = null;

  constructor(context: ConsoleContext) {
    this.#context = context;
    this.#choose(context.options.connect);
  }

  get target(): ConnectTarget | null {
    return this.#chosen?.target ?? null;
  }

  async connectors(): Promise<Connectors> {
    if (this.#chosen === null) await this.search.read();
    if (this.#chosen !== null) return this.#chosen.connectors;
    throw new ProblemError("unsupported", "No Connect worker was found. Name one with --connect URL.");
  }

  #choose(target: ConnectTarget | null): void {
    if (target?.url === this.target?.url) return;
    const { closing, options } = this.#context;
    this.#chosen = target && {
      target,
      connectors: new Connectors(new Worker(target, closing), options.builtIns),
    };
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
        return { group, url, isCalled, problem: isCalled ? await this.#probe(url, cluster.clusterId) : null };
      }),
    );
    const hasTraces = connect === null && groups.length === 0 && (await this.#hasTopic());
    const url = this.#context.options.standaloneUrl;
    if (hasTraces && url !== null && (await this.#probe(url, cluster.clusterId)) === null)
      workers.push({ group: null, url, isCalled: true, problem: null });
    if (connect === null) this.#chooseAmong(workers);
    const hasTracesOnly = hasTraces && workers.length === 0;
    const deserted = groups.filter(({ state }) => state === "Empty").map(({ groupId }) => groupId);
    return { url: this.target?.url ?? null, workers, deserted, hasTracesOnly, problem };
  }

  async #hasTopic(): Promise<boolean> {
    const { data } = await this.#context.shared(TopicOwners).source.readFresh();
    return data.values().some(({ kind }) => kind === "connect");
  }

  /** It stays with one group while that has members, since another may have connectors of the same names. */
  #chooseAmong(workers: readonly FoundWorker[]): void {
    const own = workers.filter(({ group }) => group === this.#group);
    const usable = (own.length > 0 ? own : workers).filter((one) => one.isCalled && one.problem === null);
    const isCurrent = ({ url }: FoundWorker): boolean => url === this.target?.url;
    const best = usable.find(isCurrent) ?? usable[0];
    this.#group = best?.group ?? this.#group;
    const mayEdit = this.#context.options.dev !== null;
    this.#choose(best === undefined ? null : { url: best.url, access: openAccess, mayEdit });
  }

  /** Null while the group rebalances. */
  async #urlsIn({ groupId, coordinatorId, state }: GroupListing): Promise<string[] | null> {
    if (state === "Empty") return [];
    const { groups } = await this.#context
      .shared(ClusterState)
      .probe.askBroker(coordinatorId, "groups", (one) =>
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
    return fieldsOf(await worker.ask("/", { timeoutMs: probeMs })).kafka_cluster_id;
  }
}
