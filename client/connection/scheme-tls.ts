// shell: turns TLS on for a client whose addresses ask for it, such as `SSL://host:9093`, without the option
// `ssl`. Kafka's Java client ignores the scheme, so working addresses can have the wrong one. At a listener
// without TLS, the client therefore warns and uses plain text, but only if that listener is on loopback. Each
// connection is judged by itself, because a broker on loopback can advertise other machines.
import type { ClientEnv } from "../../base/ports/env.ts";
import type { Address } from "../../base/ports/network.ts";
import { TlsError } from "../../base/tls-error.ts";
import { asError, hasClientCode, SuspectedRefusal } from "../errors.ts";
import { type SchemeSettings, schemeWarnings, sslOf } from "../options/address-scheme.ts";
import { addressText } from "../options/connection-options.ts";
import { warnOnce } from "../options/warn-once.ts";
import { LoginOutage } from "./login-outage.ts";
import { PlainListenerError } from "./open-socket.ts";
import { OptionCache } from "./option-cache.ts";

/** By a client's settings, and then by address: whether the listener has TLS. */
const listeners = new OptionCache<Map<string, boolean>>();

/** Calls `open` with the settings that the schemes call for, and rejects like it. */
export async function openByScheme<Settings extends SchemeSettings, Opened>(
  env: ClientEnv,
  address: Address,
  settings: Settings,
  open: (settings: Settings) => Promise<Opened>,
): Promise<Opened> {
  for (const warning of schemeWarnings(settings)) warnOnce(env.log, warning);
  if (settings.ssl || !sslOf(settings)) return await open(settings);
  const hasTls = listeners.get(env, settings) ?? new Map<string, boolean>();
  listeners.set(env, settings, hasTls);
  const where = addressText(address);
  const openPlain = (): Promise<Opened> => open({ ...settings, isLoopbackOnly: true });
  if (hasTls.get(where) === false) return await openPlain();
  try {
    const opened = await open({ ...settings, ssl: true });
    hasTls.set(where, true);
    return opened;
  } catch (error) {
    if (!suggestsPlainText(error) || hasTls.get(where)) throw error;
    const opened = await openPlain().catch((failure: unknown) => {
      if (failure instanceof LoginOutage || hasClientCode(failure, "AUTHENTICATION_FAILED")) throw failure;
      const rule = "The scheme in bootstrap asks for TLS; to send unencrypted data, remove the scheme";
      throw new SuspectedRefusal("TLS_FAILED", `${asError(error).message}. ${rule}`, { cause: error });
    });
    hasTls.set(where, false);
    const problem = "bootstrap's scheme asks for TLS, but the listener has none, so nothing is encrypted";
    warnOnce(env.log, `${problem}; remove the scheme, or use a port with TLS and set ssl: true`);
    return opened;
  }
}

/** Apache Kafka closes the connection, whereas Ottla answers the handshake with something that is not TLS. */
function suggestsPlainText(error: unknown): boolean {
  const { cause } = asError(error);
  return error instanceof PlainListenerError || (cause instanceof TlsError && cause.kind === "protocol");
}
