// test: the options `ssl` and `sasl`, and how Java's and librdkafka's properties become them.
import { describe, expect, it } from "vitest";
import { parseProperties } from "../../base/formats/properties.ts";
import { connectionFromProperties } from "./client-properties.ts";
import { readConnection } from "./connection-options.ts";

const read = (text: string) =>
  connectionFromProperties(
    new Map(parseProperties(text).map(({ name, value }) => [name, value])),
    (path) => `/etc/${path}`,
  );
const jaas = "sasl.jaas.config=org.apache.kafka.common.security";
const pem = "-----BEGIN s3cret";

describe("client properties", () => {
  it("without security set nothing but the servers and the client id", () => {
    expect(read("bootstrap.servers=a:1\nclient.id=me\nacks=all")).toEqual({
      bootstrap: "a:1",
      clientId: "me",
    });
    expect(read("security.protocol=PLAINTEXT\nsasl.username=a")).toEqual({ ssl: false, sasl: null });
  });

  it.each([
    ["SSL", [expect.stringMatching(/^security.protocol is SSL, so .* sasl.password are ignored$/)]],
    ["SASL_PLAINTEXT", [expect.stringContaining("not encrypted and ssl.ca.location is ignored")]],
    ["PLAINTEXT", [expect.stringContaining("sasl.username"), expect.stringContaining("ssl.ca.location")]],
    ["SASL_SSL", []],
  ])("that %s leaves unused cause a warning", (protocol, expected) => {
    const login = { "sasl.mechanism": "PLAIN", "sasl.username": "a", "sasl.password": "s3cret" };
    const properties = { "security.protocol": protocol, "ssl.ca.location": "ca.pem", ...login };
    const warnings: string[] = [];
    connectionFromProperties(new Map(Object.entries(properties)), undefined, (text) => warnings.push(text));
    expect(warnings).toEqual(expected);
  });

  it("of Java", () => {
    const text = `security.protocol=SASL_SSL
      sasl.mechanism=SCRAM-SHA-512
      ${jaas}.scram.ScramLoginModule required username='$a' password="b;c";
      ssl.truststore.location=trust.jks
      ssl.truststore.password=t
      ssl.truststore.type=JKS
      ssl.keystore.location=key.p12
      ssl.keystore.password=s
      ssl.key.password=k
      ssl.enabled.protocols=TLSv1.2, TLSv1.1
      ssl.endpoint.identification.algorithm=`;
    expect(read(text)).toEqual({
      sasl: { mechanism: "scram-sha-512", username: "$a", password: "b;c" },
      ssl: {
        trustStore: { file: "/etc/trust.jks", password: "t" },
        keyStore: { file: "/etc/key.p12", password: "s" },
        passphrase: "k",
        protocols: ["TLSv1.2"],
        verifyHostname: false,
      },
    });
  });

  it("of librdkafka", () => {
    const text = `security.protocol=ssl
      ssl.ca.location=ca.pem
      ssl.certificate.location=service.cert
      ssl.key.location=service.key
      enable.ssl.certificate.verification=true`;
    const files = { caFile: "/etc/ca.pem", certFile: "/etc/service.cert", keyFile: "/etc/service.key" };
    expect(read(text)).toEqual({ ssl: { ...files, rejectUnauthorized: true }, sasl: null });
  });

  it("for OAuth, in both dialects", () => {
    const start =
      "security.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=";
    const java = `${start}https://id.example/token
      sasl.login.callback.handler.class=\\
        org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler
      ${jaas}.oauthbearer.OAuthBearerLoginModule required clientId="a" clientSecret="b" extension_pool="p";`;
    const native = `${start}https://id.example/token
      sasl.oauthbearer.method=oidc
      sasl.oauthbearer.client.id=a
      sasl.oauthbearer.client.secret=b
      sasl.oauthbearer.extensions=pool=p`;
    const login = { tokenEndpoint: "https://id.example/token", clientId: "a", clientSecret: "b" };
    for (const text of [java, native])
      expect(read(text).sasl).toEqual({ mechanism: "oauthbearer", ...login, extensions: { pool: "p" } });
    expect(read(`${start}file:///run/token`).sasl).toMatchObject({ tokenFile: "/run/token" });
  });

  const plain = "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n";
  it.each([
    ["sasl.password=s3cret", "sasl.password is set, but security.protocol is not"],
    ["security.protocol=TLS", "security.protocol should be one of"],
    ["security.protocl=SSL", "did you mean security.protocol?"],
    ["security.protocol=SSL\nssl.crl.location=a", "ssl.crl.location is not supported"],
    ["security.protocol=SSL\nssl.key.location=a", "a client certificate and its key belong together"],
    ["security.protocol=SSL\nssl.enabled.protocols=TLSv1", "should include TLSv1.2 or TLSv1.3"],
    ["security.protocol=SSL\nssl.endpoint.identification.algorithm=yes", "should be https"],
    ["security.protocol=SASL_SSL\nsasl.mechanism=GSSAPI", "sasl.mechanism should be one of PLAIN, SCRAM"],
    [`${plain}sasl.password=s3cret`, "PLAIN needs a user name"],
    [`${plain}${jaas}.plain.PlainLoginModule required username="a" password="s3cret"`, 'expected ";"'],
    [`${plain}${jaas}.plain.PlainLoginModule required password="s3cret;`, "the quote is never closed"],
    [`${plain}sasl.jaas.config=s3cret required;`, "should name Kafka's PlainLoginModule"],
    [`${plain}sasl.login.callback.handler.class=my.Handler`, "a Java class that cannot run here"],
    ["security.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER", "OAUTHBEARER needs sasl.oauthbearer.token"],
  ])("%j is refused", (text, message) => {
    expect(() => read(text)).toThrow(message);
    expect(() => read(text)).not.toThrow("s3cret");
  });
});

const endpoint = { mechanism: "oauthbearer", clientId: "a", clientSecret: "s3cret" };
it.each<[object, string]>([
  [{ sasl: "a:s3cret" }, "sasl should be an object"],
  [{ sasl: { mechanism: "s3cret" } }, 'sasl.mechanism should be one of "plain"'],
  [{ sasl: { mechanism: "plain", user: "a", password: "s3cret" } }, 'did you mean "username"?'],
  [{ sasl: { mechanism: "plain", username: "a", password: undefined } }, "sasl.password is missing"],
  [{ sasl: { mechanism: "plain", username: "a", password: "s3cret\0" } }, "without NUL"],
  [{ sasl: { mechanism: "oauthbearer" } }, "sasl.oauthBearerProvider is missing"],
  [{ sasl: { ...endpoint, tokenEndpoint: "http://id.example" } }, "should be an https URL"],
  [{ sasl: { ...endpoint, tokenEndpoint: "https://a:s3cret@id.example" } }, "without a password in it"],
  [{ ssl: "true" }, "ssl should be true, false or an object"],
  [{ ssl: { ca: ["ca.pem"] } }, "for a path, use ssl.caFile"],
  [{ ssl: { ca: [] } }, "ssl.ca should be PEM text"],
  [{ ssl: { key: pem } }, "ssl.key needs its certificate"],
  [{ ssl: { ca: pem, caFile: "a" } }, "ssl.ca and ssl.caFile cannot be combined"],
  [{ ssl: { checkServerIdentity: () => {} } }, 'did you mean "verifyHostname"?'],
  [{ ssl: { rejectUnauthorized: "false" } }, "should be true or false"],
])("the option %j is refused without showing a secret", (option, message) => {
  const check = () => readConnection("new Producer", { bootstrap: "a", ...option });
  expect(check).toThrow(message);
  expect(check).not.toThrow("s3cret");
});
