// adapter: the server's side of TLS handshakes.
//
//     accepted --first bytes--> queued --its turn--> handshake --certificate checked--> secure
//
// Only a few handshakes begin per turn of the event loop, or a wave of reconnections would delay heartbeats.
//
// Node completes a handshake whatever certificate the client sends, and leaves the verdict to its caller.
// `tls.Server` then closes silently, which clients take for a network fault and retry until they time out. So
// this file builds the TLSSocket itself, asks OpenSSL for the verdict, and sends an alert.
import type { Socket as NodeSocket } from "node:net";
import type { TLSSocket } from "node:tls";
import { limits } from "../../limits.ts";
import type { ServerTls } from "../../ports/tls.ts";
import { clearTimeout, setImmediate, setTimeout } from "../../timers.ts";
import { TlsError } from "../../tls-error.ts";
import { certificateInfo } from "./certificates.ts";
import { nodeTls, secureContextOf } from "./context.ts";
import { certificateProblem, serverHandshakeProblem } from "./failures.ts";

/** Exactly one of `onSecure`, `onFailure` and `onPlain` is called. */
export interface HandshakeEvents {
  /** `subject` is that of a verified certificate. */
  onSecure(socket: TLSSocket, subject: string | null): void;
  onFailure(reason: string, isSilent: boolean): void;
  /** If present, it gets a connection that does not begin with TLS: paused, and with its bytes unread. */
  onPlain?: ((socket: NodeSocket) => void) | undefined;
}

const handshakeRecord = 0x16;
const alerts = { badCertificate: 42, protocolVersion: 70 } as const;
/** How long a refused client has to read the alert. Closing over unread bytes would reset the connection. */
const lingerMs = 500;

export class TlsAcceptor {
  readonly #tls: ServerTls;
  readonly #pending = new Set<Handshake>();
  readonly #pendingMax: number;

  /** Beyond `pendingMax` handshakes, the oldest makes room. Throws TlsError. */
  constructor(tls: ServerTls, pendingMax = Number.POSITIVE_INFINITY) {
    this.#pendingMax = pendingMax;
    const { identity, trusted } = tls.source.current();
    if (identity === null) throw new TlsError("settings", "a TLS listener needs a key and a certificate");
    if (tls.clientAuth !== "none" && trusted === null)
      throw new TlsError("settings", "a TLS listener that asks for client certificates needs a trust store");
    secureContextOf(tls, "server");
    this.#tls = tls;
  }

  accept(raw: NodeSocket, events: HandshakeEvents): void {
    const handshake = new Handshake(raw, this.#tls, events, () => this.#pending.delete(handshake));
    this.#pending.add(handshake);
    if (this.#pending.size <= this.#pendingMax) return;
    const [oldest] = this.#pending;
    oldest!.abort(`more than ${this.#pendingMax} TLS handshakes are in progress`, false);
  }

  /** Ends the handshakes in progress. */
  close(): void {
    for (const handshake of [...this.#pending]) handshake.abort("the listener was closed", true);
  }
}

class Handshake {
  readonly #raw: NodeSocket;
  readonly #tls: ServerTls;
  readonly #events: HandshakeEvents;
  readonly #onSettled: () => void;
  readonly #timer: NodeJS.Timeout;
  #secure: TLSSocket | null = null;
  #isSilent = true;
  #isSettled = false;

  constructor(raw: NodeSocket, tls: ServerTls, events: HandshakeEvents, onSettled: () => void) {
    this.#raw = raw;
    this.#tls = tls;
    this.#events = events;
    this.#onSettled = onSettled;
    const late = `the TLS handshake did not finish within ${tls.handshakeTimeoutMs} ms`;
    this.#timer = setTimeout(() => this.abort(late), tls.handshakeTimeoutMs);
    this.#watch(raw);
    raw.once("data", (first: Buffer) => this.#received(first));
    raw.resume();
  }

  abort(reason: string, isSilent = this.#isSilent): void {
    if (!this.#settle()) return;
    (this.#secure ?? this.#raw).destroy();
    this.#events.onFailure(reason, isSilent);
  }

  #watch(socket: NodeSocket): void {
    socket.on("error", (error) => this.abort(serverHandshakeProblem(error)));
    for (const event of ["end", "close"]) socket.on(event, () => this.abort(serverHandshakeProblem(null)));
  }

  /** False: the outcome was reported before. */
  #settle(): boolean {
    if (this.#isSettled) return false;
    this.#isSettled = true;
    clearTimeout(this.#timer);
    this.#onSettled();
    return true;
  }

  #received(first: Buffer): void {
    this.#isSilent = false;
    this.#raw.pause().unshift(first);
    const { onPlain } = this.#events;
    if (first[0] === handshakeRecord) queueHandshake(() => this.#begin());
    else if (onPlain === undefined)
      this.#refuse(alerts.protocolVersion, "it sent plain text to a TLS port; turn on TLS in the client");
    else if (this.#settle()) onPlain(this.#raw);
  }

  #begin(): void {
    if (this.#isSettled) return;
    const { clientAuth } = this.#tls;
    try {
      this.#secure = new (nodeTls().TLSSocket)(this.#raw, {
        isServer: true,
        secureContext: secureContextOf(this.#tls, "server"),
        requestCert: clientAuth !== "none",
        // Only makes OpenSSL refuse a client without any certificate.
        rejectUnauthorized: clientAuth === "required",
        ...(this.#tls.alpn && { ALPNProtocols: [this.#tls.alpn] }),
      });
    } catch (error) {
      this.abort((error as Error).message);
      return;
    }
    const secure = this.#secure;
    this.#watch(secure);
    // After the handshake, a damaged record is reported only by this event, and closes nothing.
    secure.on("_tlsError", (error: Error) => secure.destroy(error));
    secure.once("secure", () => this.#judge(secure));
  }

  #judge(secure: TLSSocket): void {
    const { clientAuth } = this.#tls;
    const certificate = clientAuth === "none" ? undefined : secure.getPeerX509Certificate();
    let subject: string | null = null;
    try {
      if (certificate !== undefined) {
        const info = certificateInfo(certificate);
        const error = verifyErrorOf(secure);
        if (error !== null) throw new Error(`its certificate ${certificateProblem(error, info, "server")}`);
        subject = info.subject;
      } else if (clientAuth === "required") {
        throw new Error("it sent no certificate");
      }
    } catch (error) {
      this.#refuse(alerts.badCertificate, (error as Error).message);
      return;
    }
    const refusal = subject === null ? null : (this.#tls.refusalOf?.(subject) ?? null);
    if (refusal !== null) this.#refuse(alerts.badCertificate, refusal);
    // What `tls.Server` does. An HTTP/2 session would otherwise wait for the handshake.
    else if (this.#settle())
      this.#events.onSecure(Object.assign(secure, { secureConnecting: false }), subject);
  }

  /**
   * Node has no call that sends an alert, so it goes to the descriptor unencrypted. A client that expects
   * encryption by now cannot read it, but fails with a TLS error all the same.
   */
  #refuse(alert: number, reason: string): void {
    if (!this.#settle()) return;
    const socket = this.#secure ?? this.#raw;
    const fd = (this.#raw as { _handle?: { fd?: number } })._handle?.fd ?? -1;
    try {
      if (fd >= 0)
        process.getBuiltinModule("node:fs").writeSync(fd, Uint8Array.of(0x15, 3, 3, 0, 2, 2, alert));
    } catch {
      // The client has gone.
    }
    const timer = setTimeout(() => socket.destroy(), lingerMs).unref();
    socket.once("close", () => clearTimeout(timer));
    socket.resume().end();
    this.#events.onFailure(reason, false);
  }
}

/** `verifyError` is undocumented. Should it disappear, this throws and every certificate is refused. */
function verifyErrorOf(secure: TLSSocket): Error | null {
  const verdict = (secure as unknown as { _handle: { verifyError(): Error | null } })._handle.verifyError();
  return verdict === null ? null : (verdict ?? new Error("OpenSSL gave no verdict"));
}

/** Shared by all listeners, since they share the thread. */
const waiting: (() => void)[] = [];

function queueHandshake(begin: () => void): void {
  if (waiting.push(begin) === 1) setImmediate(beginSome);
}

function beginSome(): void {
  const chosen = waiting.splice(0, limits.tlsHandshakesPerTurn);
  if (waiting.length > 0) setImmediate(beginSome);
  for (const begin of chosen) begin();
}
