// A connection to PostgreSQL, either for SQL or for replication.
import type { Client, QueryArrayConfig, QueryConfig } from "pg";
import type { SourceContext, SourceOffset } from "../../connector.ts";
import { fullMessage, isTransient, retriable } from "../../errors.ts";
import { connectFailure } from "../jdbc/open-database.ts";
import { connectPostgres, isTransientInPostgres } from "../jdbc/postgres-database.ts";
import { postgresTls } from "../jdbc/tls-settings.ts";
import type { ChangeOptions } from "./change-options.ts";
import type { Tuple } from "./pgoutput.ts";

/** These override the defaults of the server, the database and the role. */
const settings = {
  TimeZone: "UTC",
  DateStyle: "ISO",
  IntervalStyle: "iso_8601",
  bytea_output: "hex",
  extra_float_digits: "3",
  // A query that a policy would filter fails instead.
  row_security: "off",
  // With thousands of tables, compiling a catalog query takes longer than running it.
  jit: "off",
  statement_timeout: "0",
  lock_timeout: "0",
  transaction_timeout: "0",
  idle_session_timeout: "0",
  idle_in_transaction_session_timeout: "0",
};

const wanted = Object.entries(settings).map(([name, value]) => `('${name}', '${value}')`);
/** Older servers lack some of the settings. */
const applySettings = `SELECT set_config(name, value, false)
  FROM pg_settings JOIN (VALUES ${wanted.join(", ")}) AS wanted (name, value) USING (name)`;

const unparsed = { getTypeParser: () => (text: string) => text };

export const sqlStateOf = (error: unknown): string => String((error as { code?: unknown }).code);

export const isLockTimeout = (error: unknown): boolean =>
  sqlStateOf((error as Error).cause ?? error) === "55P03";

export interface SessionContext extends Partial<Pick<SourceContext, "flags" | "written">> {
  readonly options: ChangeOptions;
  readonly signal: AbortSignal;
  readonly warn: (message: string) => void;
  readonly connector?: string | undefined;
  readonly offset?: SourceOffset;
}

export type Stalls = Pick<SourceContext, "stalled">;

/** How the connector appears in pg_stat_activity, which keeps 63 ASCII characters. */
export function applicationName(context: Pick<SessionContext, "options" | "connector">): string {
  const name = `ottla ${context.connector ?? ""} ${context.options["topic.prefix"]}`;
  return name.replace(/[^ -~]/g, "?").slice(0, 63);
}

export class Session implements AsyncDisposable {
  readonly client: Client;
  readonly #place: string;
  readonly #signal: AbortSignal;
  readonly #end = (): Promise<void> => this.client.end().catch(() => {});

  private constructor(client: Client, place: string, signal: AbortSignal) {
    this.client = client;
    this.#place = place;
    this.#signal = signal;
    signal.addEventListener("abort", this.#end, { once: true });
  }

  /** The connection ends when `signal` is aborted, even during a query. */
  static async open(context: SessionContext, kind: "sql" | "replication"): Promise<Session> {
    const { options, signal, warn } = context;
    const tlsParameters = {
      sslmode: options["database.sslmode"],
      sslrootcert: options["database.sslrootcert"],
      sslcert: options["database.sslcert"],
      sslkey: options["database.sslkey"],
      sslpassword: options["database.sslpassword"],
      sslfactory: options["database.sslfactory"],
    };
    const address = {
      host: options["database.hostname"],
      port: options["database.port"],
      database: options["database.dbname"],
      user: options["database.user"],
      password: options["database.password"],
      tls: postgresTls(tlsParameters, "database."),
    };
    for (const warning of address.tls.warnings) warn(warning);
    const place = `${address.host}:${address.port}/${address.database}`;
    const extra =
      kind === "sql"
        ? { query_timeout: options["database.query.timeout.ms"] }
        : { replication: "database", application_name: applicationName(context) };
    const { client } = await connectPostgres(address, extra as object).catch((error: unknown) => {
      throw connectFailure(place, error);
    });
    const session = new Session(client, place, signal);
    try {
      signal.throwIfAborted();
      await session.query(applySettings);
      return session;
    } catch (error) {
      await session[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Wraps a transient error in a RetriableError. 55006 means that another process is using the slot. */
  async #rows<Row>(query: QueryConfig | QueryArrayConfig): Promise<Row[]> {
    try {
      return (await this.client.query(query)).rows;
    } catch (error) {
      const message = fullMessage(error);
      const isRetriable =
        isTransient(error) || isTransientInPostgres(error) || message === "Query read timeout";
      if (!isRetriable && sqlStateOf(error) !== "55006") throw error;
      throw retriable(`${this.#place} is unavailable: ${message}`, error);
    }
  }

  /** A replication connection does not accept `values`. */
  query<Row>(text: string, values: readonly unknown[] = []): Promise<Row[]> {
    return this.#rows({ text, values: [...values] });
  }

  /** Returns the rows in the form that the replication stream has. */
  tuples(text: string, values: string[] = []): Promise<Tuple[]> {
    return this.#rows({ text, values, rowMode: "array", types: unparsed as never });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#signal.removeEventListener("abort", this.#end);
    // A graceful close would hang forever on an unresponsive server.
    const timer = setTimeout(() => this.client.connection.stream.destroy(), 1_000);
    await this.#end();
    clearTimeout(timer);
  }
}
