// shell: announces the expiry of a process's certificates, daily in the log and as metrics.
import { type CertificateExpiry, expiriesOf } from "./certificate-expiry.ts";
import type { Clock, Timer } from "./ports/clock.ts";
import type { Log } from "./ports/log.ts";
import type { Metrics } from "./ports/metrics.ts";
import type { TlsSource } from "./ports/tls.ts";

export interface ListenerExpiry extends CertificateExpiry {
  /** For outgoing connections, what they lead to. */
  readonly listener: string;
}

export interface WatchEnv {
  readonly clock: Clock;
  readonly log: Pick<Log, "warn" | "error">;
  readonly metrics?: Metrics;
}

const dayMs = 86_400_000;
const warningMs = 14 * dayMs;
/** An authority that expires while it is in use may lock clients out, so its alert must not end just then. */
const afterExpiryMs = 7 * dayMs;
const checkMs = 10_000;

export class ExpiryWatch {
  readonly #env: WatchEnv;
  readonly #startedMs: number;
  readonly #sources = new Map<string, TlsSource>();
  /** When each warning that still applies was last logged. */
  #warnedAtMs = new Map<string, number>();
  #timer: Timer | null = null;

  constructor(env: WatchEnv) {
    this.#env = env;
    this.#startedMs = env.clock.wallMs();
  }

  /** Ignores a listener without TLS. */
  add(listener: string, source: TlsSource | undefined): void {
    if (source === undefined) return;
    if (this.#sources.size === 0) this.#observe();
    this.#sources.set(listener, source);
  }

  /** To be called once all sources are added. */
  start(): void {
    if (this.#sources.size === 0) return;
    this.#warn();
    this.#timer = this.#env.clock.after(checkMs, () => this.start());
  }

  close(): void {
    this.#timer?.cancel();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /** The first `count` certificates to expire in each store of each listener. */
  expiries(count: number = Number.POSITIVE_INFINITY): ListenerExpiry[] {
    const sinceMs = Math.max(this.#startedMs, this.#env.clock.wallMs() - afterExpiryMs);
    return [...this.#sources].flatMap(([listener, source]) =>
      [...Map.groupBy(expiriesOf(source.current(), sinceMs), ({ store }) => store).values()]
        .flatMap((ofStore) => ofStore.slice(0, count))
        .map((expiry) => ({ listener, ...expiry })),
    );
  }

  #observe(): void {
    const { clock, metrics } = this.#env;
    metrics?.observed(
      "ottla_tls_certificate_expiry_days",
      "Days until the first certificate of a listener's chain, or of its trust store, expires.",
      ["listener", "store"],
      () =>
        this.expiries(1).map(({ listener, store, expiresMs }) => ({
          labels: { listener, store },
          value: (expiresMs - clock.wallMs()) / dayMs,
        })),
    );
    metrics?.observed(
      "ottla_tls_certificate_info",
      "Names the certificate that ottla_tls_certificate_expiry_days counts down for. Always 1.",
      ["listener", "store", "subject", "origin", "expires"],
      () =>
        this.expiries(1).map(({ listener, store, subject, origin, expiresMs }) => ({
          labels: {
            listener,
            store,
            subject,
            origin,
            expires: new Date(expiresMs).toISOString().slice(0, 10),
          },
          value: 1,
        })),
    );
  }

  #warn(): void {
    const { clock, log } = this.#env;
    const before = this.#warnedAtMs;
    this.#warnedAtMs = new Map();
    for (const { listener, subject, origin, expiresMs, remedy } of this.expiries()) {
      const leftMs = expiresMs - clock.wallMs();
      if (leftMs > warningMs) continue;
      // Listeners that share a file share its warning.
      const key = JSON.stringify([subject, origin, expiresMs, leftMs > 0]);
      const lastMs = this.#warnedAtMs.get(key) ?? before.get(key) ?? Number.NEGATIVE_INFINITY;
      const isDue = clock.monotonicMs() - lastMs >= dayMs;
      this.#warnedAtMs.set(key, isDue ? clock.monotonicMs() : lastMs);
      if (!isDue) continue;
      const fields = { listener, subject, origin, expires: new Date(expiresMs).toISOString() };
      if (leftMs > 0) log.warn(fields, `a TLS certificate expires soon; ${remedy}`);
      else log.error(fields, `a TLS certificate has expired, so connections that need it fail; ${remedy}`);
    }
  }
}
