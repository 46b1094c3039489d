// Reads the nodes' timelines when a page asks, once for all viewers, and folds them into incidents.
// Each read continues where the last one ended, so a page that opens catches up from the nodes' buffers.
import { HttpAccessError } from "../../../../base/real/http-client.ts";
import { pause } from "../../../../base/real/pause.ts";
import { TimelineReader } from "../../../operations/timeline/timeline-watch.ts";
import { HttpListeners } from "../cluster/http-listeners.ts";
import type { ConsoleContext } from "../context.ts";
import type { DevBroker } from "../options.ts";
import { type Problem, problemOf } from "../problem.ts";
import { Source } from "../source.ts";
import { Canary } from "./canary.ts";
import { History } from "./history.ts";
import { foldIncidents, type Incident } from "./incidents.ts";
import type { ControllerTerm, ProcessEvent } from "./outages.ts";

export interface Folded {
  /** Newest first. */
  readonly incidents: readonly Incident[];
  readonly controllerTerms: readonly ControllerTerm[];
  /** The nodes whose timelines have been read, and the time of the oldest event of each. */
  readonly nodes: readonly { readonly id: number; readonly sinceMs: number | null }[];
  /** The listeners that have never answered. */
  readonly unread: readonly { readonly address: string; readonly problem: Problem }[];
}

interface Listener {
  readonly reader: TimelineReader;
  /** The request in flight. */
  reading: Promise<void> | null;
  /** Undefined until the first request has ended. */
  problem?: Problem | null;
}

const freshMs = 250;
/** A node that hangs delays a page by no more than this. Its events are used when they arrive. */
const pageWaitMs = 150;

export class Timelines {
  readonly history = new History();
  readonly folded = new Source(() => this.#load(), freshMs);
  readonly #context: ConsoleContext;
  readonly #paused = new Set<number>();
  #recordedMs = 0;
  #listeners = new Map<string, Listener>();

  constructor(context: ConsoleContext) {
    this.#context = context;
  }

  /** Records what happened to a broker's process, which no timeline can show. */
  note(node: number, kind: ProcessEvent, wallMs: number): void {
    this.#record(node, kind, wallMs);
    this.folded.outdate();
  }

  #record(node: number, kind: ProcessEvent, wallMs: number): void {
    if (kind.endsWith("paused")) this.#paused.add(node);
    else if (kind === "process-resumed" || kind === "process-killed") this.#paused.delete(node);
    this.history.add([{ node, kind, wallMs, sequence: -1, monotonicMs: 0, detail: {} }]);
    this.#recordedMs = wallMs;
  }

  async #load(): Promise<Folded> {
    const http = this.#context.shared(HttpListeners);
    const listenerAt = (address: string): Listener =>
      this.#listeners.get(address) ?? {
        reader: new TimelineReader({ http: address }, (...request) => http.get(...request)),
        reading: null,
      };
    this.#listeners = new Map((await http.addresses()).map((address) => [address, listenerAt(address)]));
    const listeners = [...this.#listeners.values()];
    await Promise.all(listeners.map((listener) => this.#read(listener)));
    const processes = this.#processes();
    const { events, gaps } = this.history;
    const responding = new Map<number, boolean>();
    const nodes: Folded["nodes"][number][] = [];
    const unread: Folded["unread"][number][] = [];
    for (const { reader, problem = null } of listeners) {
      const id = reader.nodeId ?? processes.find(({ http }) => http === reader.http)?.id;
      if (id !== undefined) responding.set(id, problem === null);
      const sinceMs = events.find(({ node }) => node === id)?.wallMs ?? null;
      if (Number.isInteger(reader.nodeId)) nodes.push({ id: reader.nodeId!, sinceMs });
      else if (problem !== null) unread.push({ address: reader.http, problem });
    }
    const waits = this.#context.shared(Canary).waits.long;
    return { ...foldIncidents({ events, gaps, responding, waits, nowMs: Date.now() }), nodes, unread };
  }

  #read(listener: Listener): Promise<unknown> {
    const isFirst = listener.problem === undefined;
    if (listener.reading !== null && !isFirst) return Promise.resolve();
    listener.reading ??= listener.reader
      .read()
      .then((events) => {
        this.history.read(events);
        listener.problem = null;
      })
      .catch((error: unknown) => {
        const silent: Problem = { kind: "unavailable", message: "It does not answer with a timeline." };
        listener.problem = error instanceof HttpAccessError ? problemOf(error) : silent;
      })
      .finally(() => {
        listener.reading = null;
      });
    return isFirst ? listener.reading : Promise.race([listener.reading, pause(pageWaitMs)]);
  }

  /** Also records pauses and resumptions that the console did not cause. */
  #processes(): DevBroker[] {
    let processes: DevBroker[];
    try {
      processes = this.#context.options.dev?.brokers() ?? [];
    } catch {
      // The folder is gone. The list of brokers reports that, and the history is still worth showing.
      return [];
    }
    for (const { id, isRunning, isPaused } of processes) {
      if (!isRunning) this.#paused.delete(id);
      // A signal takes a moment to show.
      else if (isPaused !== this.#paused.has(id) && Date.now() - this.#recordedMs > freshMs)
        this.#record(id, isPaused ? "process-seen-paused" : "process-resumed", Date.now());
    }
    return processes;
  }
}
