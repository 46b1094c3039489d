// Reads and writes the trace context in record headers, with the propagator that the application registered.
import {
  type Context,
  isSpanContextValid,
  propagation,
  ROOT_CONTEXT,
  type SpanContext,
  type TextMapGetter,
  trace,
} from "@opentelemetry/api";
import type { TracedHeader } from "../../base/ports/tracing.ts";

type Headers = readonly TracedHeader[];

const decoder = new TextDecoder();

const getter: TextMapGetter<Headers> = {
  keys: (headers) => headers.map(({ key }) => key),
  get: (headers, name) => {
    // Of repeated headers the last one counts, as in Kafka's Java client.
    const value = headers.findLast(({ key }) => key === name)?.value ?? null;
    return value === null ? undefined : decoder.decode(value);
  },
};

export function extractContext(base: Context, headers: Headers): Context {
  return headers.length === 0 ? base : propagation.extract(base, headers, getter);
}

export function validSpanContext(context: Context): SpanContext | null {
  const found = trace.getSpanContext(context);
  return found !== undefined && isSpanContextValid(found) ? found : null;
}

/** The span in which a record was created; null if its headers name none. */
export function creationSpan(headers: Headers): SpanContext | null {
  return validSpanContext(extractContext(ROOT_CONTEXT, headers));
}

export function headersOf(context: Context): Headers {
  const carrier: Record<string, string> = {};
  propagation.inject(context, carrier);
  return Object.entries(carrier).map(([key, value]) => ({ key, value: Buffer.from(String(value)) }));
}
