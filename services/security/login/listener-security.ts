// shell: assembles the security of a broker's listeners, for processes, the embedded cluster and the
// simulation alike. A connection's principal is its SASL user, else on SSL its certificate's subject, else
// anonymous. One that has none yet is bounded in number, size and time (login-bounds.ts).

import { GuessGate } from "../../../base/guess-gate.ts";
import type { Env } from "../../../base/ports/env.ts";
import type { Counter, Gauge } from "../../../base/ports/metrics.ts";
import type { Address, Socket } from "../../../base/ports/network.ts";
import { RefusalLog } from "../../../base/refusal-log.ts";
import { anonymousPrincipal } from "../../../proto/security/acl.ts";
import type { ListenerTls } from "../../config/listener-tls.ts";
import { hasSasl, hasTls, type ListenerConfig } from "../../config/listeners.ts";
import type { MechanismConfig, SaslConfig } from "../../config/login-config.ts";
import type { NodeConfig } from "../../config/node-config.ts";
import type { ListenerSecurity, Session, SessionOwner } from "../../kafka/session.ts";
import type { Audit } from "../audit-event.ts";
import type { HttpLoginDeps } from "./http-login.ts";
import { LoginBounds, type PendingLogin } from "./login-bounds.ts";
import type { Mechanism } from "./mechanism.ts";
import { oauthBearerMechanism } from "./oauthbearer.ts";
import { plainMechanism } from "./plain.ts";
import { type OfferedMechanism, type SaslListener, SaslSession, type SessionEvents } from "./sasl-session.ts";
import { scramMechanism } from "./scram.ts";
import { ScramUsers, type UserMetadata } from "./scram-users.ts";

export interface SecurityOptions {
  readonly config: NodeConfig;
  readonly env: Pick<Env, "clock" | "random" | "hashes" | "log" | "metrics">;
  readonly metadata: UserMetadata;
  readonly audit: Audit;
  readonly tls: {
    ofListener(name: string, options: { hasSasl: boolean; hosts: readonly string[] }): ListenerTls;
  };
}

/** A user name in a log is the client's text, of any length. */
const loggedNameLengthMax = 256;

export class BrokerSecurity {
  readonly #options: SecurityOptions;
  readonly #timeoutMs: number;
  readonly #bounds: LoginBounds;
  readonly #users: ScramUsers;
  readonly #sessions = new Set<SaslSession>();
  readonly #listeners = new Map<string, ListenerSecurity>();
  readonly #logInWith = new Map<string, { sasl: SaslListener | null; tls: ListenerTls | null }>();
  readonly #logs: Readonly<Record<"failed" | "dropped" | "tls", RefusalLog>>;
  readonly #logins: Counter;
  readonly #failures: Counter;
  readonly #drops: Counter;
  readonly #pending: Gauge;
  readonly #stopWatching: () => void;

  private constructor(options: SecurityOptions) {
    const { config, env, metadata } = options;
    const { values } = config;
    this.#options = options;
    this.#timeoutMs = values.need("ottla.login.timeout.ms");
    this.#users = new ScramUsers(env, metadata, this.#timeoutMs);
    const log = env.log.child({ component: "login" });
    this.#logs = {
      failed: new RefusalLog(env.clock, log, "failed logins"),
      dropped: new RefusalLog(env.clock, log, "closed client connections without a valid login"),
      tls: new RefusalLog(env.clock, log, "failed TLS handshakes of clients"),
    };
    const { metrics } = env;
    const labels = ["listener", "mechanism"];
    this.#logins = metrics.counter("ottla_logins_total", "Successful logins, repeated ones included", labels);
    this.#failures = metrics.counter("ottla_logins_failed_total", "Failed logins and TLS handshakes", labels);
    this.#drops = metrics.counter(
      "ottla_login_connections_closed_total",
      "Connections closed without a valid login, for a cause other than wrong credentials",
      ["listener", "cause"],
    );
    this.#pending = metrics.gauge("ottla_logins_pending", "Connections in their TLS handshake or login");
    this.#bounds = new LoginBounds({
      pendingMax: values.need("ottla.login.pending.max"),
      pendingPerAddressMax: values.need("ottla.login.pending.max.per.ip"),
      failureDelayMs: values.need("connection.failed.authentication.delay.ms"),
      onPending: (count) => this.#pending.set(count),
    });
    let users = metadata.image.scramUsers;
    this.#stopWatching = metadata.watch(() => {
      if (users === metadata.image.scramUsers) return;
      users = metadata.image.scramUsers;
      for (const session of [...this.#sessions]) session.usersChanged();
    });
  }

  /** Throws ConfigError if a store or a key set cannot be used. */
  static async open(options: SecurityOptions): Promise<BrokerSecurity> {
    const security = new BrokerSecurity(options);
    try {
      for (const listener of options.config.listeners)
        security.#listeners.set(listener.name, await security.#secure(listener));
    } catch (error) {
      security.close();
      throw error;
    }
    return security;
  }

  of(listener: string): ListenerSecurity {
    return this.#listeners.get(listener)!;
  }

  /** The TLS and logins of a listener, for HTTP requests. Failures are reported under the name `as`. */
  forHttp(listener: string, as: string): HttpLoginDeps {
    const { env } = this.#options;
    const { sasl = null, tls = null } = this.#logInWith.get(listener) ?? {};
    const mechanisms = sasl?.mechanisms;
    // HTTP sends the password itself, so a listener that offers only SCRAM checks it as PLAIN would.
    const hasScram = mechanisms?.keys().some((name) => name.startsWith("SCRAM-"));
    return {
      clock: env.clock,
      tls,
      password:
        mechanisms?.get("PLAIN")?.start ?? (hasScram ? plainMechanism(env, new Map(), this.#users) : null),
      token: mechanisms?.get("OAUTHBEARER")?.start ?? null,
      needsLogin: sasl !== null,
      guesses: new GuessGate(env),
      admit: (host) => this.#bounds.admit(host),
      accepted: (host, login) => this.#accepted({ listener: as, host }, login),
      failed: (host, failure) => {
        this.#failed({ listener: as, host }, failure);
        return this.#bounds.failed(host, env.clock.monotonicMs());
      },
    };
  }

  close(): void {
    this.#stopWatching();
    for (const log of Object.values(this.#logs)) log.close();
  }

  async #secure(config: ListenerConfig): Promise<ListenerSecurity> {
    const { name: listener, protocol } = config;
    if (protocol === "PLAINTEXT") {
      const open = ({ remote }: Socket): Session => this.#withoutLogin(config, remote, anonymousPrincipal);
      return { tls: undefined, admit: () => true, abandon: () => {}, open };
    }
    const { clock } = this.#options.env;
    const tls = hasTls(protocol)
      ? this.#options.tls.ofListener(listener, { hasSasl: hasSasl(protocol), hosts: [config.advertisedHost] })
      : null;
    const saslConfig = this.#options.config.sasl.get(listener);
    const sasl = saslConfig === undefined ? null : await this.#saslListener(saslConfig);
    this.#logInWith.set(listener, { sasl, tls });
    // By the client's address and port. A client may reuse both before its last attempt is reported.
    const admitted = new Map<string, { pending: PendingLogin; deadlineMs: number }[]>();
    const take = ({ host, port }: Address) => {
      const entries = admitted.get(`${host}:${port}`)!;
      if (entries.length === 1) admitted.delete(`${host}:${port}`);
      return entries.shift()!;
    };
    return {
      tls: tls === null ? undefined : { ...tls.tls, handshakeTimeoutMs: this.#timeoutMs },
      admit: ({ host, port }) => {
        const pending = this.#bounds.admit(host);
        if (pending === null) {
          const reason = "too many connections are logging in (ottla.login.pending.max and .max.per.ip)";
          this.#dropped({ listener, host }, "overload", reason);
          return false;
        }
        const entry = { pending, deadlineMs: clock.monotonicMs() + this.#timeoutMs };
        admitted.set(`${host}:${port}`, [...(admitted.get(`${host}:${port}`) ?? []), entry]);
        return true;
      },
      abandon: (remote, reason) => {
        take(remote).pending.release();
        if (reason !== null)
          this.#failed({ listener, host: remote.host }, { user: null, mechanism: "SSL", reason });
      },
      open: (socket, owner) => {
        const { pending, deadlineMs } = take(socket.remote);
        if (sasl !== null) {
          const origin = { listener, host: socket.remote.host };
          return this.#withLogin(sasl, origin, { owner, pending, leftMs: deadlineMs - clock.monotonicMs() });
        }
        pending.release();
        return this.#withCertificate(config, socket, tls!);
      },
    };
  }

  async #saslListener({ mechanisms: configs, frameBytesMax }: SaslConfig): Promise<SaslListener> {
    const mechanisms = new Map<string, OfferedMechanism>();
    for (const config of configs)
      mechanisms.set(config.name, { start: await this.#mechanism(config), lifetimeMs: config.lifetimeMs });
    return { clock: this.#options.env.clock, mechanisms, frameBytesMax, timeoutMs: this.#timeoutMs };
  }

  async #mechanism(config: MechanismConfig): Promise<Mechanism> {
    const { env } = this.#options;
    if (config.name === "PLAIN") return plainMechanism(env, config.passwords(), this.#users);
    if (config.name !== "OAUTHBEARER") return scramMechanism(env, config.name, this.#users);
    const { JwtVerifier } = await import("./jwt-verifier.ts");
    return oauthBearerMechanism(await JwtVerifier.open(env, config.oauth));
  }

  #withLogin(
    sasl: SaslListener,
    origin: Origin,
    connection: { owner: SessionOwner; pending: PendingLogin; leftMs: number },
  ): Session {
    const events: SessionEvents = {
      accepted: (login) => this.#accepted(origin, login),
      refused: (failure) => {
        this.#failed(origin, failure);
        return this.#bounds.failed(origin.host, sasl.clock.monotonicMs());
      },
      dropped: (cause, reason) => this.#dropped(origin, cause, reason),
      closed: () => void this.#sessions.delete(session),
    };
    const session: SaslSession = new SaslSession(sasl, { ...connection, events });
    this.#sessions.add(session);
    return session;
  }

  #withCertificate(
    config: ListenerConfig,
    { remote, peerSubject }: Socket,
    tls: ListenerTls,
  ): Session | null {
    const subject = peerSubject ?? null;
    if (subject === null) return this.#withoutLogin(config, remote, anonymousPrincipal);
    const user = tls.userOf(subject);
    if (user !== null) return this.#withoutLogin(config, remote, `User:${user}`);
    const reason = "no rule of ssl.principal.mapping.rules matches the certificate's subject";
    this.#failed({ listener: config.name, host: remote.host }, { user: subject, mechanism: "SSL", reason });
    return null;
  }

  /** The first request counts as the login, so the audit log shows a listener's clients but no probes. */
  #withoutLogin({ name, protocol }: ListenerConfig, { host }: Address, principal: string): Session {
    let isAudited = false;
    return {
      principal,
      loginFrameBytesMax: null,
      mayReceive: () => true,
      intercept: () => {
        if (!isAudited) this.#accepted({ listener: name, host }, { principal, mechanism: protocol });
        isAudited = true;
        return null;
      },
      close: () => {},
    };
  }

  #accepted(origin: Origin, login: { principal: string; mechanism: string }): void {
    this.#logins.add(1, { listener: origin.listener, mechanism: login.mechanism });
    this.#options.audit.add({ kind: "login", ...origin, ...login });
  }

  #failed(origin: Origin, failure: { user: string | null; mechanism: string; reason: string }): void {
    const { mechanism } = failure;
    const fields = { ...origin, ...failure, user: failure.user?.slice(0, loggedNameLengthMax) ?? null };
    this.#failures.add(1, { listener: origin.listener, mechanism });
    this.#logs[mechanism === "SSL" ? "tls" : "failed"].add(fields);
    this.#options.audit.add({ kind: "loginFailed", ...fields });
  }

  #dropped(origin: Origin, cause: string, reason: string): void {
    this.#drops.add(1, { listener: origin.listener, cause });
    this.#logs.dropped.add({ ...origin, reason });
  }
}

interface Origin {
  readonly listener: string;
  readonly host: string;
}
