// Turns each kind of operation into a span and measurements.
//
// The client's loops, timers and sockets inherit the context of whichever call started them. So the active
// context is a parent only where the application itself is the caller, and the client's own work has none.
import {
  type Attributes,
  type Context,
  context,
  diag,
  type Link,
  ROOT_CONTEXT,
  type Span,
  SpanKind,
  SpanStatusCode,
  trace,
} from "@opentelemetry/api";
import type {
  CommitMessage,
  RecordsMessage,
  Scope,
  SendMessage,
  TracedHeader,
  TraceMessage,
} from "../../base/ports/tracing.ts";
import { addRecordAttributes, errorTypeOf, operationAttributes, placeAttributes } from "./attributes.ts";
import { creationSpan, extractContext, headersOf, validSpanContext } from "./propagation.ts";
import type { Telemetry } from "./telemetry.ts";

export type EndOperation = () => void;

const destination = "messaging.destination.name";
const batchCount = "messaging.batch.message_count";
const offsetName = "messaging.kafka.offset";

function scopeOf(active: Context): Scope {
  return (work) => context.with(active, work);
}

const rootScope = scopeOf(ROOT_CONTEXT);

function beginSend(telemetry: Telemetry, message: SendMessage): EndOperation {
  const { client, topic, count, record } = message;
  const beganMs = performance.now();
  const caller = context.active();
  const attributes = operationAttributes("send", null);
  attributes[destination] = topic;
  if (record === null) attributes[batchCount] = count;
  else addRecordAttributes(attributes, record, telemetry.recordKeys);
  const span = telemetry.tracer.startSpan(`send ${topic}`, { kind: SpanKind.PRODUCER, attributes }, caller);
  message.scope = rootScope;
  message.callbackScope = scopeOf(caller);
  message.addHeaders = headerAdder(span, trace.setSpan(caller, span));
  return () => {
    span.setAttributes(placeAttributes(client, topic, message.partition));
    if (message.offset !== null) span.setAttribute(offsetName, message.offset);
    const measured = operationAttributes("send", null);
    // Names that no cluster has confirmed can be arbitrarily many.
    if (client.hasTopic(topic)) measured[destination] = topic;
    endSpan(span, message, measured);
    const { operationDuration, sent } = telemetry.instruments;
    operationDuration.record(secondsSince(beganMs), measured, trace.setSpan(caller, span));
    sent.add(count, measured);
  };
}

/** A record that already has a trace context keeps it, and the span links to that. */
function headerAdder(span: Span, sending: Context): SendMessage["addHeaders"] {
  let headers: readonly TracedHeader[] | undefined;
  let linkedId = "";
  return (own) => {
    try {
      headers ??= headersOf(sending);
      if (own.length === 0) return headers;
      const created = creationSpan(own);
      if (created !== null && created.spanId !== linkedId) {
        linkedId = created.spanId;
        // Spans of SDKs from before API 1.9 lack the method.
        span.addLink?.({ context: created });
      }
      const has = (name: string): boolean => own.some(({ key }) => key === name);
      return created !== null || has("traceparent") ? [] : headers.filter(({ key }) => !has(key));
    } catch (error) {
      diag.error("ottla/otel could not propagate the trace context", error);
      return [];
    }
  };
}

function beginReceive(telemetry: Telemetry, message: RecordsMessage): EndOperation {
  const { span, measured } = startRecordsSpan(telemetry, "receive", message, context.active());
  return () => endSpan(span, message, measured);
}

function beginProcess(telemetry: Telemetry, message: RecordsMessage): EndOperation {
  const beganMs = performance.now();
  const { span, parent, measured } = startRecordsSpan(telemetry, "process", message, ROOT_CONTEXT);
  const active = trace.setSpan(parent, span);
  message.scope = scopeOf(active);
  return () => {
    endSpan(span, message, measured);
    telemetry.instruments.processDuration.record(secondsSince(beganMs), measured, active);
  };
}

/** The span of a single record continues that record's trace. That of a batch only links to its records. */
function startRecordsSpan(
  telemetry: Telemetry,
  name: "receive" | "process",
  { client, groupId, topic, partition, records, isBatch, newCount }: RecordsMessage,
  base: Context,
): { readonly span: Span; readonly parent: Context; readonly measured: Attributes } {
  const measured = operationAttributes(name, groupId);
  measured[destination] = topic;
  if (newCount > 0) telemetry.instruments.consumed.add(newCount, { ...measured });
  const attributes = Object.assign(placeAttributes(client, topic, partition), measured);
  const links = new Map<string, Link>();
  let parent = base;
  for (const { headers } of records) {
    const extracted = extractContext(ROOT_CONTEXT, headers);
    const created = validSpanContext(extracted);
    if (created !== null) links.set(created.spanId, { context: created });
    if (!isBatch && (created !== null || base === ROOT_CONTEXT)) parent = extracted;
  }
  if (isBatch) attributes[batchCount] = records.length;
  else {
    attributes[offsetName] = records[0]!.offset;
    addRecordAttributes(attributes, records[0]!, telemetry.recordKeys);
  }
  const kind = name === "process" ? SpanKind.CONSUMER : SpanKind.CLIENT;
  const options = { kind, attributes, links: [...links.values()] };
  return { span: telemetry.tracer.startSpan(`${name} ${topic}`, options, parent), parent, measured };
}

function beginCommit(telemetry: Telemetry, message: CommitMessage): EndOperation {
  const { client, groupId, offsets, isAutomatic } = message;
  const beganMs = performance.now();
  const first = offsets[0]!;
  const hasOneTopic = offsets.every(({ topic }) => topic === first.topic);
  const measured = operationAttributes("commit", groupId);
  if (hasOneTopic && client.hasTopic(first.topic)) measured[destination] = first.topic;
  // The server is the group's coordinator, and not a partition's leader.
  const attributes = Object.assign(placeAttributes(client, first.topic, null), measured);
  if (hasOneTopic) attributes[destination] = first.topic;
  if (offsets.length === 1) {
    attributes["messaging.destination.partition.id"] = String(first.partition);
    attributes[offsetName] = first.offset;
  }
  const parent = isAutomatic ? ROOT_CONTEXT : context.active();
  const name = hasOneTopic ? `commit ${first.topic}` : "commit";
  const span = telemetry.tracer.startSpan(name, { kind: SpanKind.CLIENT, attributes }, parent);
  message.scope = rootScope;
  return () => {
    endSpan(span, message, measured);
    const { operationDuration } = telemetry.instruments;
    operationDuration.record(secondsSince(beganMs), measured, trace.setSpan(parent, span));
  };
}

/** Also adds the type of the error, if any, to the attributes for metrics. */
function endSpan(span: Span, message: TraceMessage, measured: Attributes): void {
  if ("error" in message) {
    const { error } = message;
    const type = errorTypeOf(error);
    measured["error.type"] = type;
    span.setAttribute("error.type", type);
    const text = error instanceof Error ? error.message : typeof error === "string" ? error : type;
    span.setStatus({ code: SpanStatusCode.ERROR, message: text });
    if (error instanceof Error) span.recordException(error);
  }
  span.end();
}

function secondsSince(beganMs: number): number {
  return (performance.now() - beganMs) / 1_000;
}

/** By the name of their channel. */
export const operations = {
  send: beginSend,
  receive: beginReceive,
  process: beginProcess,
  commit: beginCommit,
} as const;
