// shell: the certificates of one node. Listeners with the same stores share them. New stores are not taken if
// clients or other nodes would refuse them. Reloads, flaws and near expiries are logged.
import { ExpiryWatch } from "../../base/expiry-watch.ts";
import type { Timer } from "../../base/ports/clock.ts";
import type { Env } from "../../base/ports/env.ts";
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

/** For each store, so that a bundle of public authorities does not fill every DescribeConfigs response. */
const reportedExpiriesMax = 10;
/** Handshakes look for changed files too. This is for a node whose connections are all long-lived. */
const checkMs = 10_000;

export class NodeTls {
  readonly #values: ConfigValues;
  readonly #env: TlsEnv;
  readonly #bySpec = new Map<string, TlsSource>();
  readonly #expiry: ExpiryWatch;
  /** The inter-broker listener has two: one for its clients, and one for the other nodes. */
  readonly #uses: Use[] = [];
  #peer: (ListenerTls & { readonly listedPrincipals: readonly string[] }) | null = null;
  /** The flaws that are present and have been logged. */
  #logged = new Set<string>();
  #timer: Timer | null = null;

  constructor(values: ConfigValues, env: TlsEnv) {
    this.#values = values;
    this.#env = env;
    this.#expiry = new ExpiryWatch(env);
  }

  /** Throws ConfigError. */
  ofListener(name: string, options: UseOptions = {}): ListenerTls {
    const found = listenerTls(this.#values, name, { ...options, load: (spec) => this.#load(spec) });
    this.#expiry.add(name, found.tls.source);
    const { hosts = [], peer } = options;
    this.#uses.push({ listener: name, source: found.tls.source, hosts, isBetweenNodes: peer !== undefined });
    if (peer !== undefined) this.#peer = { ...found, ...peer };
    // At once, because a node that others refuse may never finish its start.
    this.#logFlaws();
    return found;
  }

  /** The authorities that the node trusts when it connects to an identity provider. */
  addOutgoing(source: TlsSource | undefined): void {
    this.#expiry.add("outgoing", source);
  }

  /** Null if the node has no certificates. */
  status(): TlsStatus | null {
    const expiries = this.#expiry.expiries(reportedExpiriesMax);
    if (this.#uses.length === 0 && expiries.length === 0) return null;
    const flaws = this.#flaws().map(({ listener, kind, text }) => ({ listener, kind, text }));
    const refusedFiles = [...this.#bySpec.values()].flatMap((source) => source.refusal?.() ?? []);
    const peer = this.#peer && this.#identityWith(this.#peer.tls.source.current());
    return { flaws, refusedFiles, expiries, peer };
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
    this.#expiry.start();
    if (this.#uses.length > 0) this.#watchFlaws();
  }

  close(): void {
    this.#expiry.close();
    this.#timer?.cancel();
  }

  #watchFlaws(): void {
    this.#logFlaws();
    this.#timer = this.#env.clock.after(checkMs, () => this.#watchFlaws());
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
    const expiresMs = Math.min(...path.map(({ validToMs }) => validToMs));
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
}

function fieldsOf({ subject, validToMs }: CertificateInfo): { subject: string; expires: string } {
  return { subject, expires: new Date(validToMs).toISOString() };
}
