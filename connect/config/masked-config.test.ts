// test: masking a stored configuration, and restoring its secrets.
import { expect, it } from "vitest";
import { secret, source, text } from "../index.ts";
import { loadWorkerContext } from "../real/worker-context.ts";
import { maskedConfig, withStoredSecrets } from "./masked-config.ts";

const lacking = await loadWorkerContext({});
const connector = source({ options: { pin: secret(""), user: text("") }, async *read() {} });
const type = { name: "vault", className: "vault", aliases: [], version: "1", connector };
const worker = { ...lacking, types: lacking.types.with([type]) };

const stored = {
  name: "one",
  "connector.class": "vault",
  user: "ada",
  pin: "1234",
  "api.token": `\${env:TOKEN}`,
  "producer.override.sasl.jaas.config": 'Module required password="jaas-secret";',
  "producer.override.ssl.key.pem": "a key",
};

it("masks literal secrets, including those of client overrides, and shows variables", () => {
  expect(maskedConfig(worker, stored)).toEqual({
    ...stored,
    pin: "[hidden]",
    "producer.override.sasl.jaas.config": "[hidden]",
    "producer.override.ssl.key.pem": "[hidden]",
  });
});

it("masks the secrets of a converter's registry", () => {
  const names = ["basic.auth.user.info", "bearer.auth.token", "schema.registry.ssl.keystore.key"];
  const config = {
    "connector.class": "vault",
    "value.converter.schema.registry.url": "https://ada:opensesame@registry",
    ...Object.fromEntries(names.map((name) => [`value.converter.${name}`, "opensesame"])),
  };
  expect(JSON.stringify(maskedConfig(worker, config))).not.toContain("opensesame");
});

it("masks every option of a connector that the worker lacks, which another worker can still restore", () => {
  const masked = maskedConfig(lacking, stored);
  expect(masked).toMatchObject({
    name: "one",
    "connector.class": "vault",
    user: "[hidden]",
    pin: "[hidden]",
  });
  expect(withStoredSecrets(worker, masked, stored)).toEqual(stored);
});

it("takes a new secret, and leaves the mask's text alone where it stands for none", () => {
  const mask = { transforms: "mask", "transforms.mask.type": "MaskField$Value" };
  const given = { ...stored, ...mask, pin: "5678", "transforms.mask.replacement": "[hidden]" };
  expect(
    withStoredSecrets(worker, given, { ...stored, ...mask, "transforms.mask.replacement": "***" }),
  ).toEqual(given);
});
