// test: OpenTelemetry's real SDK, registered globally until it is disposed of, with its output in memory.
import { type Attributes, context, metrics, propagation, type Span, trace } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import { CompositePropagator, W3CBaggagePropagator, W3CTraceContextPropagator } from "@opentelemetry/core";
import { MeterProvider, MetricReader } from "@opentelemetry/sdk-metrics";
import { type ReadableSpan, type SpanProcessor, TracerProvider } from "@opentelemetry/sdk-trace";
import { until } from "./until.ts";

class Reader extends MetricReader {
  protected async onForceFlush(): Promise<void> {}
  protected async onShutdown(): Promise<void> {}
}

interface HasHeaders {
  readonly headers: readonly { readonly key: string; readonly value: Uint8Array | null }[];
}

export class TestSdk implements Disposable {
  readonly ended: ReadableSpan[] = [];
  readonly open = new Set<ReadableSpan>();
  readonly #reader = new Reader();

  constructor() {
    const processor: SpanProcessor = {
      onStart: (span) => void this.open.add(span),
      onEnd: (span) => {
        this.open.delete(span);
        this.ended.push(span);
      },
      forceFlush: async () => {},
      shutdown: async () => {},
    };
    const propagators = [new W3CTraceContextPropagator(), new W3CBaggagePropagator()];
    context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
    propagation.setGlobalPropagator(new CompositePropagator({ propagators }));
    trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [processor] }));
    metrics.setGlobalMeterProvider(new MeterProvider({ readers: [this.#reader] }));
  }

  /** The ended spans of this name. */
  named(name: string): ReadableSpan[] {
    return this.ended.filter((span) => span.name === name);
  }

  waitFor(name: string, count: number): Promise<ReadableSpan[]> {
    const probe = () => this.named(name).length >= count && this.named(name);
    return until(`${count} spans "${name}"`, probe, { intervalMs: 5 });
  }

  /** The names of a span and its ancestors, from the root on. */
  pathOf(span: ReadableSpan): string {
    const parentId = span.parentSpanContext?.spanId;
    if (parentId === undefined) return span.name;
    const parent = [...this.ended, ...this.open].find((one) => idOf(one) === parentId);
    return `${parent === undefined ? "remote" : this.pathOf(parent)} > ${span.name}`;
  }

  pathsOf(name: string): string[] {
    return this.named(name).map((span) => this.pathOf(span));
  }

  /** The sum of a counter, or the count of a histogram, for each set of attributes. */
  async points(name: string): Promise<[Attributes, number][]> {
    const { scopeMetrics } = (await this.#reader.collect()).resourceMetrics;
    const metric = scopeMetrics.flatMap((scope) => scope.metrics).find((one) => one.descriptor.name === name);
    return (metric?.dataPoints ?? []).map(({ attributes, value }) => [
      attributes,
      typeof value === "number" ? value : value.count,
    ]);
  }

  [Symbol.dispose](): void {
    for (const api of [context, propagation, trace, metrics]) api.disable();
  }
}

/** Runs the application's work in a span of its own. */
export function inSpan<Result>(name: string, work: () => Result): Promise<Awaited<Result>> {
  return trace.getTracer("test").startActiveSpan(name, async (span): Promise<Awaited<Result>> => {
    try {
      return await work();
    } finally {
      span.end();
    }
  });
}

export function idOf(span: Pick<Span, "spanContext">): string {
  return span.spanContext().spanId;
}

export function traceparentOf(span: Pick<Span, "spanContext">): string {
  return `00-${span.spanContext().traceId}-${idOf(span)}-01`;
}

/** As `name=value`. */
export function headerTexts({ headers }: HasHeaders): string[] {
  return headers.map(({ key, value }) => `${key}=${Buffer.from(value ?? [])}`);
}
