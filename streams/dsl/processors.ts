// core: adds operators to a topology whose work the program writes itself.
import type { Codec } from "../../client/topics/codecs.ts";
import { topologyError } from "../errors.ts";
import { type ProcessContext, type ProcessRecord, processOperator } from "../operators/process.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { RecordView } from "../task/record-view.ts";
import type { Operator } from "../topology/operator.ts";
import type { Topology } from "../topology/topology.ts";
import type { OpenStores, StoreDefinition } from "./stores.ts";

// biome-ignore lint/suspicious/noExplicitAny: `never` would not accept the stores of a program.
export type AnyStores = Readonly<Record<string, StoreDefinition<any, any>>>;

export interface ProcessOptions<KeyIn, ValueIn, Key, Value, Stores extends AnyStores> {
  /** What the processor keeps, by names of your choice. Made with `store(...)`. */
  readonly stores?: Stores;
  /** The codec, and so the type, of the keys that it gives on. Without it: as those it gets. */
  readonly key?: Codec<Key, Key>;
  /** The same for the values. */
  readonly value?: Codec<Value, Value>;
  /** Called once for each partition. Returns what is called for each record. */
  readonly open: (
    context: ProcessContext<OpenStores<Stores>, Key, Value>,
  ) => (value: ValueIn, key: KeyIn, record: Readonly<RecordView>) => void;
}

export function addProcessor(
  topology: Topology,
  name: string,
  inputs: readonly Operator[],
  { stores = {}, open }: Pick<ProcessOptions<never, never, never, never, AnyStores>, "stores" | "open">,
): Operator {
  topology.claimName(name, "the processor");
  if (typeof open !== "function") throw topologyError(`${name}: it needs the function "open"`);
  const specs: Record<string, StoreSpec> = {};
  for (const [key, definition] of Object.entries(stores)) {
    if (definition?.spec === undefined) {
      throw topologyError(`${name}: the store "${key}" should be made with store(...)`);
    }
    specs[key] = definition.spec;
    claimStore(topology, definition.spec);
  }
  const process = open as unknown as (context: ProcessContext<never, never, never>) => ProcessRecord;
  return topology.add(processOperator(inputs, { label: name, stores: specs, open: process }));
}

/** Several processors may have the same store. */
function claimStore(topology: Topology, spec: StoreSpec): void {
  if (topology.operators.some(({ stores }) => stores.includes(spec))) return;
  topology.claimName(spec.name, "the store");
}
