// Opens the sockets of one client. The option `ssl` goes to Node, or to the `socketFactory`, untouched, so
// every TLS option works, and errors have Node's messages and codes.
import { isIP, type Socket as NodeSocket } from "node:net";
import type { ConnectionOptions as TlsOptions } from "node:tls";
import type { KafkaConfig, Logger } from "kafkajs";
import type { Address, Socket } from "../../../base/ports/network.ts";
import { type OpeningSocket, openPlainSocket } from "../../../base/real/network.ts";
import { streamedSocket } from "../../../base/real/socket.ts";
import { nodeTls } from "../../../base/real/tls/context.ts";
import { clearTimeout, setTimeout } from "../../../base/timers.ts";
import { socketError } from "../error-translation.ts";
import { KafkaJSConnectionError } from "../errors.ts";
import { timeoutsOf } from "./native-options.ts";

const keepAliveDelayMs = 60_000;

export class Sockets {
  readonly #config: KafkaConfig;
  readonly #logger: Logger;
  /** Each function ends one attempt to connect. */
  readonly #attempts = new Set<() => void>();
  /** Brokers whose last attempt failed. Native clients retry often, so only the first failure is an error. */
  readonly #failing = new Set<string>();

  constructor(config: KafkaConfig, logger: Logger) {
    this.#config = config;
    this.#logger = logger;
  }

  /** Rejects with KafkaJSConnectionError. */
  async connect({ host, port }: Address): Promise<Socket> {
    const { clientId = "kafkajs", ssl, sasl } = this.#config;
    const broker = `${host}:${port}`;
    this.#logger.debug("Connecting", { broker, clientId, ssl: Boolean(ssl), sasl: Boolean(sasl) });
    return await this.#attempt({ host, port }, (error) => {
      this.#logger[this.#failing.has(broker) ? "debug" : "error"](error.message, { broker, clientId });
      this.#failing.add(broker);
    });
  }

  /** Ends the attempts in progress, which would keep the process alive. Open sockets stay open. */
  abortAttempts(): void {
    for (const abort of this.#attempts) abort();
  }

  #attempt(address: Address, log: (error: Error) => void): Promise<Socket> {
    const broker = `${address.host}:${address.port}`;
    const { promise, resolve, reject } = Promise.withResolvers<Socket>();
    const failure = (message: string): Error => new KafkaJSConnectionError(message, { broker });
    let opening: OpeningSocket | undefined;
    const end = (): boolean => {
      clearTimeout(timer);
      return this.#attempts.delete(abort);
    };
    const fail = (error: Error, isLogged = true): void => {
      if (!end()) return;
      reject(error);
      opening?.node.destroy();
      if (isLogged) log(error);
    };
    const abort = (): void => fail(failure("Connection aborted"), false);
    const timer = setTimeout(() => fail(failure("Connection timeout")), timeoutsOf(this.#config).socketMs);
    this.#attempts.add(abort);
    let isAdopted = false;
    // A factory may call this before it returns, twice, or after the timeout.
    const onConnect = (): void =>
      void Promise.resolve().then(() => {
        if (isAdopted) return;
        isAdopted = end();
        if (!isAdopted) return void opening?.node.destroy();
        this.#failing.delete(broker);
        resolve(opening!.opened(address));
      });
    try {
      const { node, opened } = this.#open(address, onConnect);
      node.on("error", (error) => fail(socketError(error, broker)));
      node.on("close", () => fail(failure("Connection closed by the server")));
      node.on("timeout", () => node.destroy(failure("Connection timeout")));
      opening = { node, opened };
    } catch (error) {
      fail(failure(`Failed to connect: ${(error as Error | undefined)?.message}`));
    }
    return promise;
  }

  #open({ host, port }: Address, onConnect: () => void): OpeningSocket {
    const { socketFactory } = this.#config;
    const ssl = (this.#config.ssl ?? null) as TlsOptions;
    if (socketFactory) return streamed(socketFactory({ host, port, ssl, onConnect }));
    // An address must not be sent as the server's name.
    const target = { host, port, ...(isIP(host) === 0 && { servername: host }) };
    const opening = ssl ? streamed(nodeTls().connect({ ...target, ...ssl })) : openPlainSocket(target);
    opening.node.once(ssl ? "secureConnect" : "connect", onConnect);
    opening.node.setNoDelay(true).setKeepAlive(true, keepAliveDelayMs);
    return opening;
  }
}

function streamed(node: NodeSocket): OpeningSocket {
  const opened = (remote: Address): Socket => {
    const socket = streamedSocket(node, remote);
    // Node leaves a socket open after a TLS error, and a factory's socket may allow half-open connections.
    node.on("error", (error) => socket.fail(error));
    node.on("end", () => node.destroy());
    return socket;
  };
  return { node, opened };
}
