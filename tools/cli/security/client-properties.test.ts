// test: the settings that `ottla user add` saves also work as those of a Connect worker.
import { expect, it } from "vitest";
import { parseProperties } from "../../../base/formats/properties.ts";
import { readWorkerSettings } from "../../../connect/config/worker-settings.ts";
import { resolveWorkerConfig } from "../../../connect/real/config-providers.ts";
import { clientProperties } from "./client-properties.ts";

it.each([`a\${env:X}1`, `\\\${file:/a:b}" `])("a worker reads the password %j back", (password) => {
  const text = clientProperties({ bootstrap: "a:1" }, { name: "bob", password, mechanism: "SCRAM-SHA-512" });
  const raw = Object.fromEntries(parseProperties(text).map(({ name, value }) => [name, value]));
  expect(readWorkerSettings(resolveWorkerConfig(raw)).connection.sasl).toMatchObject({ password });
});

it("a scheme that asks for TLS becomes the protocol, because other clients ignore schemes", () => {
  const login = { name: "shop", password: "s3cret", mechanism: "SCRAM-SHA-512" } as const;
  expect(clientProperties({ bootstrap: "SASL_SSL://a:9093" }, login)).toContain("security.protocol=SASL_SSL");
});
