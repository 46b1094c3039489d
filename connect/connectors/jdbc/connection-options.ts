// The connection options that jdbc-source and jdbc-sink share.
import { orElse } from "../../errors.ts";
import { ignored, type Option, secret, text, unsupported } from "../../options.ts";
import { filesOf, parseJdbcUrl } from "./jdbc-url.ts";

const high = { importance: "HIGH" } as const;

const urlOption: Option<string> = {
  ...text("JDBC URL of the database, such as jdbc:postgresql://localhost:5432/shop."),
  // An invalid URL opens no file, and the connector's check reports it.
  pathsOf: (url: string) => orElse(() => filesOf(parseJdbcUrl(url)), []),
};

export const connectionOptions = {
  "connection.url": urlOption,
  "connection.user": text("Database user. Overrides a user in the URL.", null, high),
  "connection.password": secret("The user's password. Overrides a password in the URL.", null, high),
  "connection.attempts": ignored("Connecting is retried until it succeeds."),
  "connection.backoff.ms": ignored("The delay between attempts grows to at most 30 seconds."),
  "dialect.name": ignored(
    "The dialect is inferred from connection.url.",
    "",
    "PostgreSqlDatabaseDialect",
    "MySqlDatabaseDialect",
    "SqliteDatabaseDialect",
  ),
  "jdbc.credentials.provider.*": unsupported(
    "Java classes cannot be loaded. Use a config provider for connection.password.",
    "io.confluent.connect.jdbc.util.DefaultJdbcCredentialsProvider",
  ),
};

export interface ConnectionOptions {
  readonly "connection.url": string;
  readonly "connection.user": string | null;
  readonly "connection.password": string | null;
}
