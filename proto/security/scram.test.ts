// test: SCRAM's messages and keys, against the example of RFC 7677.
import { expect, it } from "vitest";
import { blockingHashes, derivationsWaitingMax, realHashes } from "../../base/real/hashes.ts";
import * as scram from "./scram.ts";

const nonce = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
const serverFirst = `r=${nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096`;

it.each([realHashes, blockingHashes])("both ends compute the exchange of RFC 7677", async (hashes) => {
  const keys = new scram.ScramKeys(hashes, "SCRAM-SHA-256");
  const first = scram.formatClientFirst("user", "rOprNGfwEbeRWgbNEkqO");
  expect(first.message).toBe("n,,n=user,r=rOprNGfwEbeRWgbNEkqO");
  const challenge = scram.parseServerFirst(serverFirst)!;
  expect(scram.formatServerFirst(challenge)).toBe(serverFirst);
  const salted = await keys.saltPassword("pencil", challenge.salt, challenge.iterations);
  const clientFinalWithoutProof = scram.formatClientFinalWithoutProof(nonce);
  const transcript = { clientFirstBare: first.bare, serverFirst, clientFinalWithoutProof };
  const final = scram.formatClientFinal(clientFinalWithoutProof, keys.clientProof(salted, transcript));
  expect(final).toBe(`c=biws,r=${nonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=`);

  const { storedKey, serverKey } = keys.credential(salted, challenge.salt, challenge.iterations);
  const { proof, ...rest } = scram.parseClientFinal(final)!;
  expect(rest).toEqual({ channelBinding: "biws", nonce, withoutProof: clientFinalWithoutProof });
  expect(keys.isProofValid(storedKey, transcript, proof)).toBe(true);
  expect(keys.isProofValid(storedKey, { ...transcript, serverFirst: "other" }, proof)).toBe(false);
  expect(keys.isProofValid(storedKey, transcript, proof.subarray(1))).toBe(false);
  expect(scram.formatServerFinal(keys.serverSignature(serverKey, transcript))).toBe(
    "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=",
  );
});

it("names keep their commas, equals signs and accents", () => {
  const { message } = scram.formatClientFirst("a,b=2C é", "x");
  expect(message).toBe("n,,n=a=2Cb=3D2C é,r=x");
  expect(scram.parseClientFirst(message)?.username).toBe("a,b=2C é");
});

it("reads an authorization id and extensions", () => {
  expect(scram.parseClientFirst("n,a=bob,n=alice,r=x,tokenauth=true")).toEqual({
    username: "alice",
    authorizationId: "bob",
    nonce: "x",
    extensions: new Map([["tokenauth", "true"]]),
    channelBinding: btoa("n,a=bob,"),
    bare: "n=alice,r=x,tokenauth=true",
  });
});

it.each([
  "",
  "n,,n=,r=x",
  "n,,n=a=b,r=x",
  "p=tls-unique,,n=a,r=x",
  "n,,m=x,n=a,r=x",
  "n,,n=a",
  "e=other-error",
])("no parser accepts %j", (message) => {
  const { parseClientFirst, parseServerFirst, parseClientFinal, parseServerFinal } = scram;
  for (const parse of [parseClientFirst, parseServerFirst, parseClientFinal, parseServerFinal])
    expect(parse(message)).toBeNull();
});

it("key derivations beyond the queue's bound are refused, and the queue recovers", async () => {
  const derive = () => realHashes.pbkdf2("sha256", Buffer.from("a"), Buffer.from("b"), 1);
  const results = await Promise.allSettled(Array.from({ length: derivationsWaitingMax + 3 }, derive));
  expect(results.filter((result) => result.status === "rejected")).toHaveLength(1);
  expect(await derive()).toHaveLength(32);
});
