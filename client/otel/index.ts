// The entry point `ottla/otel`: OpenTelemetry spans and metrics for the native client. It patches nothing:
// clients publish their operations on tracing channels (base/ports/tracing.ts), and this folder subscribes.
import { type Context, context } from "@opentelemetry/api";
import { sharedValue } from "../../base/shared-identity.ts";
import { extractContext } from "./propagation.ts";
import { Subscription } from "./subscription.ts";
import type { TelemetryOptions } from "./telemetry.ts";

export type { TelemetryOptions };

/** What `instrument` returns. */
export interface Instrumentation extends Disposable {
  /** Starts no more spans. Operations in progress still end theirs. Safe to call more than once. */
  disable(): void;
}

/** Of all copies of this module. Only the last one is started, so that no span is created twice. */
const subscriptions = sharedValue("otelSubscriptions", (): Pick<Subscription, "start" | "stop">[] => []);

/**
 * Records spans and metrics for every `Producer`, `Consumer` and `pipeline` of this thread, including those
 * that already exist, and propagates the trace context in record headers. If you call it again, the later
 * options apply until that instrumentation is disabled.
 *
 * @example
 * const instrumentation = instrument({ recordKeys: true });
 */
export function instrument(options: TelemetryOptions = {}): Instrumentation {
  const subscription = new Subscription(options);
  subscriptions.at(-1)?.stop();
  subscriptions.push(subscription);
  subscription.start();
  const disable = (): void => {
    const index = subscriptions.indexOf(subscription);
    if (index < 0) return;
    subscriptions.splice(index, 1);
    subscription.stop();
    subscriptions.at(-1)?.start();
  };
  return { disable, [Symbol.dispose]: disable };
}

/**
 * Returns the active context with the trace context of a record. Use it where the client cannot call your
 * code in a span, as in the body of a `for await` loop.
 *
 * @example
 * for await (const record of consumer) await context.with(contextOf(record), () => handle(record));
 */
export function contextOf(record: {
  readonly headers: readonly { readonly key: string; readonly value: Uint8Array | null }[];
}): Context {
  return extractContext(context.active(), record.headers);
}
