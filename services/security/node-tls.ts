// shell: the certificates of one node. Listeners with the same stores share them. Reloads are logged, and so
// are certificates that are about to expire.
import type { Timer } from "../../base/ports/clock.ts";
import type { Env } from "../../base/ports/env.ts";
import type { Observation } from "../../base/ports/metrics.ts";
import type { CertificateInfo, TlsSource, TlsSpec } from "../../base/ports/tls.ts";
import { type ListenerTls, type ListenerTlsOptions, listenerTls } from "../config/listener-tls.ts";
import type { ConfigValues } from "../config/values.ts";

type TlsEnv = Pick<Env, "clock" | "log" | "metrics" | "network">;

const dayMs = 86_400_000;
const warningDays = 14;
/** Handshakes look for changed files too. This is for a node whose connections are all long-lived. */
const checkMs = 10_000;

export class NodeTls {
  readonly #values: ConfigValues;
  readonly #env: TlsEnv;
  readonly #bySpec = new Map<string, TlsSource>();
  readonly #byListener = new Map<string, TlsSource>();
  /** When each listener's expiry was last logged. */
  readonly #warnedAtMs = new Map<string, number>();
  #timer: Timer | null = null;

  constructor(values: ConfigValues, env: TlsEnv) {
    this.#values = values;
    this.#env = env;
  }

  /** Throws ConfigError. */
  ofListener(name: string, options: ListenerTlsOptions = {}): ListenerTls {
    const found = listenerTls(this.#values, name, { ...options, load: (spec) => this.#load(spec) });
    if (this.#byListener.size === 0) {
      const help = "Days until the first certificate of a listener's chain, or of its trust store, expires.";
      const labels = ["listener", "store"];
      this.#env.metrics.observed("ottla_tls_certificate_expiry_days", help, labels, () => this.#expiries());
    }
    this.#byListener.set(name, found.tls.source);
    return found;
  }

  /** To be called once all listeners are open. */
  watch(): void {
    if (this.#byListener.size === 0) return;
    for (const [listener, source] of this.#byListener) this.#warnIfExpiring(listener, source);
    this.#timer = this.#env.clock.after(checkMs, () => this.watch());
  }

  close(): void {
    this.#timer?.cancel();
  }

  #load(spec: TlsSpec): TlsSource {
    const { log, network } = this.#env;
    const key = JSON.stringify(spec);
    const onReload = (error: Error | null): void => {
      if (error !== null) {
        log.error({ error: error.message }, "cannot reload the TLS stores; the previous ones stay in use");
        return;
      }
      const own = source.current().details?.chain[0];
      log.info(own === undefined ? {} : fieldsOf(own), "reloaded the TLS stores");
    };
    const source: TlsSource = this.#bySpec.get(key) ?? network.loadTls({ ...spec, onReload });
    this.#bySpec.set(key, source);
    return source;
  }

  #daysLeft({ validToMs }: CertificateInfo): number {
    return (validToMs - this.#env.clock.wallMs()) / dayMs;
  }

  *#expiries(): Iterable<Observation> {
    for (const [listener, source] of this.#byListener) {
      const { chain = [], trusted = [] } = source.current().details ?? {};
      for (const [store, certificates] of Object.entries({ key: chain, trust: trusted })) {
        const first = firstToExpire(certificates);
        if (first !== undefined) yield { labels: { listener, store }, value: this.#daysLeft(first) };
      }
    }
  }

  #warnIfExpiring(listener: string, source: TlsSource): void {
    const { clock, log } = this.#env;
    const first = firstToExpire(source.current().details?.chain ?? []);
    if (first === undefined || this.#daysLeft(first) > warningDays) {
      this.#warnedAtMs.delete(listener);
      return;
    }
    if (clock.monotonicMs() - (this.#warnedAtMs.get(listener) ?? -Infinity) < dayMs) return;
    this.#warnedAtMs.set(listener, clock.monotonicMs());
    const fields = { listener, ...fieldsOf(first) };
    if (this.#daysLeft(first) > 0) log.warn(fields, "a TLS certificate expires soon; replace its file");
    else log.error(fields, "a TLS certificate has expired, and clients refuse it; replace its file");
  }
}

function firstToExpire(certificates: readonly CertificateInfo[]): CertificateInfo | undefined {
  return certificates.toSorted((a, b) => a.validToMs - b.validToMs)[0];
}

function fieldsOf({ subject, validToMs }: CertificateInfo): { subject: string; expires: string } {
  return { subject, expires: new Date(validToMs).toISOString() };
}
