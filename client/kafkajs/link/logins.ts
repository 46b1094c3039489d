// The option `sasl`. SCRAM is the native client's. The other mechanisms are custom logins, because kafkajs
// accepts more for them. Credentials are read for each login, so a program can replace them while it runs.
import type { Logger, Mechanism, OauthbearerProviderResponse, SaslAuthenticateArgs } from "kafkajs";
import { LoginError } from "../../errors.ts";
import type { CustomLogin, LoginExchange, SaslOptions } from "../../options/security-options.ts";
import { loginName, translateError, translateRefusal } from "../error-translation.ts";
import { KafkaJSSASLAuthenticationError } from "../errors.ts";

/** The fields of all mechanisms. */
interface Sasl extends Partial<Mechanism> {
  readonly username?: string;
  readonly password?: string;
  readonly authorizationIdentity?: string;
  readonly accessKeyId?: string;
  readonly secretAccessKey?: string;
  readonly sessionToken?: string;
  readonly oauthBearerProvider?: () => Promise<OauthbearerProviderResponse & { extensions?: object }>;
}

export function nativeLogin(sasl: Sasl | null | undefined, logger: Logger): SaslOptions | null {
  if (!sasl) return null;
  const mechanism = String(sasl.mechanism || undefined).toUpperCase();
  const custom = (authenticate: CustomLogin["authenticate"]): CustomLogin => ({ mechanism, authenticate });
  if (sasl.authenticationProvider)
    return custom((exchange) => provided(sasl, exchange, logger.namespace(`SaslAuthenticator-${mechanism}`)));
  switch (mechanism) {
    case "PLAIN":
      return custom((exchange) => plain(sasl, exchange));
    case "AWS":
      return custom((exchange) => aws(sasl, exchange));
    case "OAUTHBEARER":
      return custom((exchange) => oauthBearer(sasl, exchange));
    case "SCRAM-SHA-256":
    case "SCRAM-SHA-512":
      if ([sasl.username, sasl.password].every((text) => /^[^\0]+$/.test(text ?? "")))
        return scram(sasl, mechanism);
      return custom(async () =>
        refuse(`${loginName(mechanism)} authentication: Invalid username or password`),
      );
    default:
      return custom(async () => refuse(`${mechanism}: Missing authenticationProvider`));
  }
}

function refuse(problem: string): never {
  throw new KafkaJSSASLAuthenticationError(`SASL ${problem}`);
}

function scram(sasl: Sasl, mechanism: string): SaslOptions {
  return {
    mechanism: mechanism.toLowerCase() as "scram-sha-256" | "scram-sha-512",
    get username() {
      return String(sasl.username);
    },
    get password() {
      return String(sasl.password);
    },
  };
}

async function plain(
  { authorizationIdentity, username, password }: Sasl,
  { send }: LoginExchange,
): Promise<void> {
  if ((username ?? null) === null || (password ?? null) === null)
    refuse("Plain: Invalid username or password");
  await send(Buffer.from([authorizationIdentity, username, password].join("\0")), String(password));
}

async function aws(sasl: Sasl, { send }: LoginExchange): Promise<void> {
  const required = ["authorizationIdentity", "accessKeyId", "secretAccessKey"] as const;
  const fields = required.map((name) => sasl[name] || refuse(`AWS-IAM: Missing ${name}`));
  await send(Buffer.from([...fields, sasl.sessionToken || ""].join("\0")), sasl.secretAccessKey);
}

/** RFC 7628. */
async function oauthBearer(
  { oauthBearerProvider, authorizationIdentity }: Sasl,
  { send }: LoginExchange,
): Promise<void> {
  if (!oauthBearerProvider) refuse("OAUTHBEARER: Missing OAuth bearer token provider");
  const token = await oauthBearerProvider();
  const value = String(token?.value ?? refuse("OAUTHBEARER: Invalid OAuth bearer token"));
  const pairs = [["auth", `Bearer ${value}`], ...Object.entries(token.extensions ?? {})];
  const header = `n,${authorizationIdentity ? `a=${authorizationIdentity}` : ""},`;
  const message = [header, ...pairs.map(([key, text]) => `${key}=${text}`), "", ""].join("\x01");
  if ((await send(Buffer.from(message), value)).length === 0) return;
  // A challenge is a refusal. The broker explains it after the client has acknowledged it.
  await send(Buffer.from("\x01"), value);
  refuse("OAUTHBEARER authentication failed: the broker refused the token");
}

/** A provider encodes and decodes its messages with their length in front. */
async function provided(sasl: Sasl, { host, port, send }: LoginExchange, logger: Logger): Promise<void> {
  const saslAuthenticate = async <T>({
    request,
    response,
  }: SaslAuthenticateArgs<T>): Promise<T | undefined> => {
    const encoded = await request.encode();
    const reply = await send(encoded.subarray(4)).catch((error: unknown) => {
      throw error instanceof LoginError ? translateRefusal(error) : translateError(error);
    });
    if (!response) return undefined;
    const length = Buffer.alloc(4);
    length.writeInt32BE(reply.length);
    return await response.parse(await response.decode(Buffer.concat([length, reply])));
  };
  await sasl.authenticationProvider!({ host, port, logger, saslAuthenticate }).authenticate();
}
