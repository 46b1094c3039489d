// adapter: the public entry, `import { source, sink } from "ottla/connect"`.

import { onStopSignal } from "../base/real/stop-signals.ts";
import { untilAborted } from "../base/with-timeout.ts";
import { pickConnection } from "../client/core.ts";
import type { InitialState } from "./config/properties.ts";
import type { Connector } from "./connector.ts";
import { configTexts } from "./options.ts";
import { ConnectWorker, type WorkerConnectionOptions } from "./worker.ts";

export type { NewConnector } from "./config/properties.ts";
export {
  type Connector,
  type ConnectorContext,
  type Problems,
  type RawKey,
  type Sink,
  type SinkContext,
  type SinkDefinition,
  type SinkWriter,
  type Source,
  type SourceContext,
  type SourceDefinition,
  type SourceOffset,
  type SourcePartition,
  type SourceRecord,
  sink,
  source,
  type WrittenKey,
  type WrittenTopic,
  type WrittenTopics,
} from "./connector.ts";
export type { ContractChange, ContractChanges } from "./contract/change-model.ts";
export {
  type ContractRecord,
  checkSink,
  checkSource,
  type SinkContractOptions,
  type SourceContractOptions,
} from "./contract/checks.ts";
export {
  ContractError,
  type ContractFault,
  type ContractOptions,
  type ContractReport,
} from "./contract/contract-run.ts";
export { Relay } from "./contract/relay.ts";
export { jsonFormText } from "./data/json-form.ts";
export { parseJson } from "./data/json-text.ts";
export { Decimal, type Schema, type SchemaType } from "./data/schema.ts";
export { ConfigError, DataError, RetriableError, retriable } from "./errors.ts";
export type { Flag, Flags } from "./flags.ts";
export {
  duration,
  family,
  filePath,
  flag,
  ignored,
  integer,
  list,
  type Option,
  type OptionsOf,
  type OptionTable,
  oneOf,
  secret,
  text,
  unsupported,
} from "./options.ts";
export type { ConnectRecord, Header, SinkRecord, Transform } from "./record.ts";
export { type TransformType, transform } from "./transforms/transform-type.ts";
export { type TryOutOptions, type TryOutResult, tryOut } from "./try-out.ts";
export { ConnectWorker, type ConnectWorkerOptions, type WorkerConnectionOptions } from "./worker.ts";

export interface RunConnectorOptions extends WorkerConnectionOptions {
  /** Broker addresses, as `host:port,host:port`. */
  readonly bootstrap: string;
  /** The connector's offsets are stored under this name. */
  readonly name: string;
  /** The connector's options, and framework settings such as `topics` or `transforms`. */
  readonly config?: Readonly<Record<string, string | number | boolean>>;
  readonly initialState?: InitialState;
  /** Aborting it stops the connector, as Ctrl-C does. */
  readonly signal?: AbortSignal;
}

/**
 * Runs one connector in this program until Ctrl-C, SIGTERM or `signal`.
 *
 * @example
 * await runConnector(events, { bootstrap, name: "events", config: { topic: "events", url } });
 */
export async function runConnector(connector: Connector, options: RunConnectorOptions): Promise<void> {
  const { bootstrap, name, config = {}, initialState = "RUNNING", signal } = options;
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const worker = await ConnectWorker.start({
    settings: { "bootstrap.servers": bootstrap, listeners: "http://127.0.0.1:0" },
    connection: pickConnection(options),
    tasks: "here",
    connectors: { [name]: connector },
    onError: reject,
  });
  const ignoreSignals = onStopSignal(resolve);
  try {
    await worker.put({
      name,
      config: { ...configTexts(config), name, "connector.class": name },
      initialState,
    });
    await untilAborted(signal, promise);
  } finally {
    ignoreSignals();
    await worker.close();
  }
}
