// shell: the certificates of one node. Listeners with the same stores share them. New stores are not taken if
// clients or other nodes would refuse them. Reloads, flaws and near expiries are logged.
import type { Timer } from "../../base/ports/clock.ts";
import type { Env } from "../../base/ports/env.ts";
import type { Observation } from "../../base/ports/metrics.ts";
import type { CertificateInfo, TlsMaterial, TlsSource, TlsSpec } from "../../base/ports/tls.ts";
import type { PeerIdentity, TlsStatus } from "../../proto/security/tls-status.ts";
import { type ListenerTls, type ListenerTlsOptions, listenerTls } from "../config/listener-tls.ts";
import type { ConfigValues } from "../config/values.ts";
import type { NodeProblem } from "../problems/node-problem.ts";
import { type CertificateUse, type Flaw, flawsOf, newFlaws } from "./certificate-flaws.ts";

type TlsEnv = Pick<Env, "clock" | "log" | "metrics" | "network">;

interface Use extends CertificateUse {
  readonly listener: string;
  readonly source: TlsSource;
}

export interface UseOptions extends ListenerTlsOptions {
  readonly hosts?: CertificateUse["hosts"];
  /** Present for the port between nodes. */
  readonly peer?: { readonly listedPrincipals: readonly string[] };
}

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
  /** The inter-broker listener has two: one for its clients, and one for the other nodes. */
  readonly #uses: Use[] = [];
  #peer: (ListenerTls & { readonly listedPrincipals: readonly string[] }) | null = null;
  /** The flaws that are present and have been logged. */
  #logged = new Set<string>();
  #timer: Timer | null = null;

  constructor(values: ConfigValues, env: TlsEnv) {
    this.#values = values;
    this.#env = env;
  }

  /** Throws ConfigError. */
  ofListener(name: string, options: UseOptions = {}): ListenerTls {
    const found = listenerTls(this.#values, name, { ...options, load: (spec) => this.#load(spec) });
    if (this.#byListener.size === 0) {
      const help = "Days until the first certificate of a listener's chain, or of its trust store, expires.";
      const labels = ["listener", "store"];
      this.#env.metrics.observed("ottla_tls_certificate_expiry_days", help, labels, () => this.#expiries());
    }
    this.#byListener.set(name, found.tls.source);
    const { hosts = [], peer } = options;
    this.#uses.push({ listener: name, source: found.tls.source, hosts, isBetweenNodes: peer !== undefined });
    if (peer !== undefined) this.#peer = { ...found, ...peer };
    // At once, because a node that others refuse may never finish its start.
    this.#logFlaws();
    return found;
  }

  /** Null if no listener has TLS. */
  status(): TlsStatus | null {
    if (this.#uses.length === 0) return null;
    const flaws = this.#flaws().map(({ listener, kind, text }) => ({ listener, kind, text }));
    const refusedFiles = [...this.#bySpec.values()].flatMap((source) => source.refusal?.() ?? []);
    return { flaws, refusedFiles, peer: this.#peer && this.#identityWith(this.#peer.tls.source.current()) };
  }

  /** Other flaws may concern only some clients. The detail names the certificate. */
  problems(): NodeProblem[] {
    const invalid = this.#flaws().find(({ kind }) => kind === "validity");
    if (invalid === undefined) return [];
    const text =
      `the TLS certificate of its listener ${invalid.listener} has expired or is not valid yet, so new ` +
      "connections fail. Renew it, or correct the clock";
    return [{ kind: "certificate-invalid", text, detail: invalid.text }];
  }

  /** To be called once all listeners are open. */
  watch(): void {
    if (this.#byListener.size === 0) return;
    for (const [listener, source] of this.#byListener) this.#warnIfExpiring(listener, source);
    this.#logFlaws();
    this.#timer = this.#env.clock.after(checkMs, () => this.watch());
  }

  close(): void {
    this.#timer?.cancel();
  }

  #load(spec: TlsSpec): TlsSource {
    const { log, network } = this.#env;
    const key = JSON.stringify(spec);
    let before: TlsMaterial | null = null;
    const objectionTo = (next: TlsMaterial, inUse: TlsMaterial): string | null => {
      before = inUse;
      const objections = this.#uses
        .filter((use) => use.source === source)
        .flatMap((use) => {
          const flaws = newFlaws(this.#flawsOf(inUse, use), this.#flawsOf(next, use));
          return flaws.map(({ text }) => `the listener ${use.listener}: ${text}`);
        });
      return objections[0] ?? null;
    };
    const onReload = (error: Error | null): void => {
      if (error !== null) {
        log.error({ error: error.message }, "cannot reload the TLS stores; the previous ones stay in use");
        return;
      }
      const own = source.current().details?.chain[0];
      log.info(own === undefined ? {} : fieldsOf(own), "reloaded the TLS stores");
      if (source === this.#peer?.tls.source) this.#warnIfRenamed(before!, source.current());
    };
    const source: TlsSource = this.#bySpec.get(key) ?? network.loadTls({ ...spec, objectionTo, onReload });
    this.#bySpec.set(key, source);
    return source;
  }

  #flawsOf(material: TlsMaterial, use: CertificateUse): Flaw[] {
    const appraisal = material.details?.appraisal() ?? null;
    return appraisal === null ? [] : flawsOf(appraisal, use, this.#env.clock.wallMs());
  }

  #flaws(): (Flaw & { readonly listener: string })[] {
    const all = this.#uses.flatMap((use) =>
      this.#flawsOf(use.source.current(), use).map((flaw) => ({ ...flaw, listener: use.listener })),
    );
    return [...new Map(all.map((flaw) => [flaw.listener + flaw.text, flaw])).values()];
  }

  #logFlaws(): void {
    const known = this.#logged;
    this.#logged = new Set();
    for (const { listener, text } of this.#flaws()) {
      this.#logged.add(listener + text);
      if (known.has(listener + text)) continue;
      this.#env.log.error({ listener, reason: text }, "clients or other nodes will refuse a TLS certificate");
    }
  }

  #identityWith({ details }: TlsMaterial): PeerIdentity | null {
    const appraisal = details?.appraisal() ?? null;
    if (appraisal === null) return null;
    const { path, trustedKeys } = appraisal;
    const { userOf, listedPrincipals } = this.#peer!;
    const { subject } = path[0]!;
    const user = userOf(subject);
    const keys = path.map(({ keyId }) => keyId);
    const expiresMs = firstToExpire(path)!.validToMs;
    return {
      subject,
      principal: user ? `User:${user}` : null,
      keys,
      expiresMs,
      trustedKeys,
      listedPrincipals,
    };
  }

  /** Only a warning, because this node cannot know whom the others list, or what they are about to load. */
  #warnIfRenamed(before: TlsMaterial, after: TlsMaterial): void {
    const old = this.#identityWith(before);
    const next = this.#identityWith(after);
    if (old === null || next === null || old.subject === next.subject) return;
    if (next.principal !== null && [old.principal, ...next.listedPrincipals].includes(next.principal)) return;
    this.#env.log.warn(
      { subject: next.subject, before: old.subject },
      "the TLS certificate has a new subject; nodes that neither share it nor list it in " +
        "ottla.peer.principals will refuse this node",
    );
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
