// core: adds processors, the operators that users write themselves, to a topology.
import type { Codec } from "../../client/core.ts";
import { topologyError } from "../errors.ts";
import { type ProcessContext, type ProcessRecord, processOperator } from "../operators/process.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { RecordView } from "../task/record-view.ts";
import type { Operator } from "../topology/operator.ts";
import type { Topology } from "../topology/topology.ts";
import type { OpenStores, StoreDefinition } from "./stores.ts";
import type { NotAsync, Unchecked } from "./type-checks.ts";

export type AnyStores = Readonly<Record<string, StoreDefinition<Unchecked, Unchecked>>>;

export interface ProcessOptions<KeyIn, ValueIn, Key, Value, Stores extends AnyStores, Then = never> {
  /**
   * The processor's stores, created with `store(...)`. `open` receives them under the same property names.
   */
  readonly stores?: Stores;
  /**
   * The codec of the forwarded keys, which also determines their type.
   * @default JSON, with the type of the input keys
   */
  readonly key?: Codec<Key, Key>;
  /**
   * The codec of the forwarded values, which also determines their type.
   * @default JSON, with the type of the input values
   */
  readonly value?: Codec<Value, Value>;
  /**
   * Called whenever a task starts on this instance, and returns the function that processes each record. Keep
   * state in stores: variables are neither restored after a restart nor rolled back after a failure.
   */
  readonly open: (
    context: ProcessContext<OpenStores<Stores>, Key, Value>,
  ) => ((value: ValueIn, key: KeyIn, record: Readonly<RecordView>) => void) & NotAsync<Then>;
}

export function addProcessor(
  topology: Topology,
  name: string,
  inputs: readonly Operator[],
  options: Pick<ProcessOptions<never, never, never, never, AnyStores>, "stores" | "open">,
): Operator {
  topology.claimName(name, "the processor");
  const { stores = {}, open } = options ?? {};
  if (typeof open !== "function") throw topologyError(`${name}: it needs the function "open"`);
  const specs: Record<string, StoreSpec> = {};
  for (const [key, definition] of Object.entries(stores)) {
    if (definition?.spec === undefined) {
      throw topologyError(`${name}: the store "${key}" should be created with store(...)`);
    }
    specs[key] = definition.spec;
    claimStore(topology, definition.spec);
  }
  const process = open as unknown as (context: ProcessContext<never, never, never>) => ProcessRecord;
  return topology.add(processOperator(inputs, { label: name, stores: specs, open: process }));
}

/** Several processors may share a store, which then claims its name only once. */
function claimStore(topology: Topology, spec: StoreSpec): void {
  if (topology.operators.some(({ stores }) => stores.includes(spec))) return;
  topology.claimName(spec.name, "the store");
}
