// test: certificates for servers that speak TLS, made with openssl.
import { execFileSync } from "node:child_process";
import { chmodSync } from "node:fs";
import { join } from "node:path";

/** Paths of PEM files. */
export interface Certificates {
  /** Has signed the server's and the client's certificate. */
  readonly ca: string;
  /** Has signed neither. */
  readonly otherCa: string;
  /** Valid for the name localhost, but not for the address 127.0.0.1. */
  readonly serverCert: string;
  readonly serverKey: string;
  /** Its common name is "reader". */
  readonly clientCert: string;
  readonly clientKey: string;
}

export function makeCertificates(folder: string): Certificates {
  const make = (name: string, commonName: string, ...more: string[]): string => {
    const key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", `${name}.key`];
    const args = ["req", "-x509", ...key, "-days", "2", "-subj", `/CN=${commonName}`, "-out", `${name}.pem`];
    execFileSync("openssl", [...args, ...more], { cwd: folder, stdio: "pipe" });
    chmodSync(join(folder, `${name}.key`), 0o600);
    return join(folder, `${name}.pem`);
  };
  const signed = ["-CA", "ca.pem", "-CAkey", "ca.key", "-addext", "basicConstraints=CA:FALSE"];
  return {
    ca: make("ca", "Test CA"),
    otherCa: make("other-ca", "Other CA"),
    serverCert: make("server", "localhost", ...signed, "-addext", "subjectAltName=DNS:localhost"),
    serverKey: join(folder, "server.key"),
    clientCert: make("client", "reader", ...signed),
    clientKey: join(folder, "client.key"),
  };
}
