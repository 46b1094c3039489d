// The tracer and the metric instruments. Unless providers are given, it follows the global ones, which the
// application may register later.
import {
  type Counter,
  type Histogram,
  type MeterProvider,
  metrics,
  type Tracer,
  type TracerProvider,
  trace,
} from "@opentelemetry/api";
import { version } from "../../base/version.ts";

/** Options for `instrument(...)`. */
export interface TelemetryOptions {
  /**
   * Adds each record's key to its spans. Keys often identify people, so they are left out unless you ask.
   * @default false
   */
  readonly recordKeys?: boolean | undefined;
  /** @default the global provider */
  readonly tracerProvider?: TracerProvider | undefined;
  /** @default the global provider */
  readonly meterProvider?: MeterProvider | undefined;
}

interface Instruments {
  readonly provider: MeterProvider;
  readonly operationDuration: Histogram;
  readonly processDuration: Histogram;
  readonly sent: Counter;
  readonly consumed: Counter;
}

/** In seconds, as the messaging conventions advise. */
const explicitBucketBoundaries = [0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10];

export class Telemetry {
  readonly recordKeys: boolean;
  readonly #options: TelemetryOptions;
  #tracer: { readonly provider: TracerProvider; readonly tracer: Tracer } | null = null;
  #instruments: Instruments | null = null;

  constructor(options: TelemetryOptions) {
    this.recordKeys = options.recordKeys === true;
    this.#options = { ...options };
  }

  get tracer(): Tracer {
    const provider = this.#options.tracerProvider ?? trace.getTracerProvider();
    if (this.#tracer?.provider !== provider)
      this.#tracer = { provider, tracer: provider.getTracer("ottla", version) };
    return this.#tracer.tracer;
  }

  get instruments(): Instruments {
    const provider = this.#options.meterProvider ?? metrics.getMeterProvider();
    if (this.#instruments?.provider !== provider) this.#instruments = createInstruments(provider);
    return this.#instruments;
  }
}

function createInstruments(provider: MeterProvider): Instruments {
  const meter = provider.getMeter("ottla", version);
  const histogram = (name: string, description: string): Histogram =>
    meter.createHistogram(name, { description, unit: "s", advice: { explicitBucketBoundaries } });
  const counter = (name: string, description: string): Counter =>
    meter.createCounter(name, { description, unit: "{message}" });
  return {
    provider,
    operationDuration: histogram("messaging.client.operation.duration", "Duration of sends and commits."),
    processDuration: histogram("messaging.process.duration", "Duration of handler calls."),
    sent: counter("messaging.client.sent.messages", "Records that producers attempted to send."),
    consumed: counter("messaging.client.consumed.messages", "Records delivered to the application."),
  };
}
