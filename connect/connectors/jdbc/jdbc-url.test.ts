// test: JDBC URLs and their TLS parameters mean what they mean to the JDBC drivers.
import { describe, expect, it } from "vitest";
import { filesOf, parseJdbcUrl } from "./jdbc-url.ts";

describe("a JDBC URL", () => {
  it.for([
    ["postgresql", "", "prefer"],
    ["postgresql", "ssl=true", "verify-full"],
    ["postgresql", "ssl", "verify-full"],
    ["postgresql", "ssl=true&sslmode=require", "require"],
    ["postgresql", "sslMode=VERIFY-CA", "verify-ca"],
    ["postgresql", "ssl=true&sslfactory=org.postgresql.ssl.NonValidatingFactory", "require"],
    ["mysql", "", "prefer"],
    ["mysql", "useSSL=false", "disable"],
    ["mysql", "useSSL=true", "require"],
    ["mysql", "requireSSL=true", "require"],
    ["mysql", "useSSL=true&verifyServerCertificate=true", "verify-ca"],
    ["mysql", "useSSL=false&sslMode=VERIFY_IDENTITY", "verify-full"],
    ["mariadb", "", "disable"],
    ["mariadb", "useSsl=true", "verify-full"],
    ["mariadb", "useSSL=true&trustServerCertificate=true", "require"],
    ["mariadb", "useSSL=true&disableSslHostnameVerification=true", "verify-ca"],
    ["mariadb", "sslMode=trust", "require"],
    ["mariadb", "sslMode=verify-full", "verify-full"],
  ])("of %s with %j has the TLS mode %s", ([scheme, query, mode]) => {
    expect(parseJdbcUrl(`jdbc:${scheme}://db/shop?${query}`)).toMatchObject({ tls: { mode }, warnings: [] });
  });

  it.for([
    ["postgresql://db/shop?sslmode=verify", "sslmode must be one of"],
    ["postgresql://db/shop?sslfactory=com.example.Secret", "sslfactory"],
    [
      "postgresql://db/shop?sslmode=verify-ca&sslfactory=org.postgresql.ssl.NonValidatingFactory",
      "sslfactory",
    ],
    ["postgresql://db/shop?sslcert=a.pem", "requires sslkey"],
    ["postgresql://db/shop?channelBinding=require", "channelBinding"],
    ["postgresql://db/shop?socketFactory=Secret", "socketFactory"],
    ["postgresql://a,b/shop", "several hosts"],
    ["postgresql://app:Secret/x@db/shop", "is not valid"],
    ["postgresql://db/shop&user=app&password=Secret", "must follow a question mark"],
    ["mysql://db/shop;Password=Secret", "must follow a question mark"],
    ["postgresql://db:99999/shop", "is not valid"],
    ["postgresql://db?password=Secret", "has no database name"],
    ["mysql://db/shop?trustCertificateKeyStoreUrl=file:Secret.jks", "Java key stores"],
    ["mysql://db/shop?useSSL=ture", "useSSL must be true or false"],
    ["mysql://db/shop?tlsVersions=TLSv1.1", "TLS versions"],
    ["mariadb://db/shop?serverSslCert=classpath:ca.pem", "class path"],
    ["sqlite:shop.db?key=Secret", "the parameter key"],
    ["oracle:thin:app/Secret@db", "not oracle"],
  ])("%s is refused without showing a secret", ([url, text]) => {
    expect(() => parseJdbcUrl(`jdbc:${url}`)).toThrow(text);
    expect(() => parseJdbcUrl(`jdbc:${url}`)).not.toThrow(/Secret/);
  });

  it("causes a warning for each parameter without an effect", () => {
    const url = "jdbc:postgresql://db/shop?fetchSize=5&tcpKeepAlive=true&sslmode=require&sslrootcert=ca.pem";
    expect(parseJdbcUrl(url).warnings).toEqual([
      expect.stringContaining("sslrootcert has no effect"),
      expect.stringContaining("fetchSize, which has no effect"),
    ]);
  });

  it.for([
    ["jdbc:postgresql://[::1]:80/my%20shop", { host: "::1", port: 80, database: "my shop" }],
    ["jdbc:postgresql:shop", { host: "127.0.0.1", port: 5_432 }],
    ["jdbc:postgresql://db/shop?user=app&password=a%26b+c#d", { user: "app", password: "a&b c#d" }],
    ["jdbc:mysql://app:p%40ss@db_1/shop", { user: "app", password: "p@ss", host: "db_1", port: 3_306 }],
    ["jdbc:mariadb://db/shop?password=a+%41", { password: "a+%41" }],
  ] as const)("%s has its parts", ([url, parts]) => {
    expect(parseJdbcUrl(url)).toMatchObject(parts);
  });

  it.for([
    ["sqlite:data/shop.db", ["data/shop.db"]],
    ["sqlite:file:///data/%2E%2E/shop.db?mode=ro", ["/data/../shop.db"]],
    ["sqlite::memory:", []],
    ["postgresql://db/shop?sslrootcert=a&sslcert=b&sslkey=c", ["a", "b", "c"]],
    ["mysql://db/shop?serverSslCert=a&serverRsaPublicKeyFile=b", ["a", "b"]],
  ] as const)("%s names its files for files.allowed", ([url, files]) => {
    expect(filesOf(parseJdbcUrl(`jdbc:${url}`))).toEqual(files);
  });
});
