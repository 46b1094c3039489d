// shell: reads the bootstrap user from a controller's settings, and derives its SCRAM credentials.
import { DiskError } from "../../base/disk-error.ts";
import { limits } from "../../base/limits.ts";
import type { Disk } from "../../base/ports/disk.ts";
import type { Env } from "../../base/ports/env.ts";
import type { BootstrapUser } from "../../cluster/controller/users.ts";
import { ScramKeys, scramIterations } from "../../proto/security/scram.ts";
import {
  type ScramCredential,
  type ScramMechanism,
  scramMechanismCodes,
} from "../../proto/security/scram-credential.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { ConfigError } from "../config/setting-types.ts";

const saltBytes = 32;
const fileSetting = "ottla.bootstrap.password.file";

/** Null if there is none, or this node is not a controller. Throws ConfigError. */
export async function loadBootstrapUser(
  { values, isController }: Pick<NodeConfig, "values" | "isController">,
  env: Pick<Env, "disk" | "hashes" | "random">,
): Promise<BootstrapUser | null> {
  const name = values.get("ottla.bootstrap.user") || null;
  const file = values.get(fileSetting) || null;
  const inline = values.get("ottla.bootstrap.password") || null;
  if (!isController || (name ?? file ?? inline) === null) return null;
  if (name === null)
    throw new ConfigError(
      "a bootstrap password is set, but ottla.bootstrap.user is not; set both or neither",
    );
  if (name.startsWith("User:") || name.length > limits.securityNameCharactersMax)
    throw new ConfigError('ottla.bootstrap.user must be a user name such as admin, without "User:"');
  if ((file === null) === (inline === null))
    throw new ConfigError(`ottla.bootstrap.user needs either ${fileSetting} or ottla.bootstrap.password`);
  const password = inline ?? readPassword(env.disk, file!);
  const credentials = new Map<ScramMechanism, ScramCredential>();
  for (const mechanism of Object.keys(scramMechanismCodes) as ScramMechanism[]) {
    const keys = new ScramKeys(env.hashes, mechanism);
    const salt = env.random.bytes(saltBytes);
    const salted = await keys.saltPassword(password, salt, scramIterations.min);
    credentials.set(mechanism, keys.credential(salted, salt, scramIterations.min));
  }
  return { name, credentials };
}

function readPassword(disk: Disk, path: string): string {
  if (disk.readSmallFile === undefined)
    throw new ConfigError(
      `${fileSetting}: this node keeps its files in memory; use ottla.bootstrap.password`,
    );
  let text: string;
  try {
    text = new TextDecoder().decode(disk.readSmallFile(path));
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    throw new ConfigError(
      `${fileSetting}: cannot read ${path} (${error.code}); if the user has been created, remove the ` +
        "ottla.bootstrap settings",
    );
  }
  const password = text.replace(/\r?\n$/, "");
  if (password === "" || password.includes("\n"))
    throw new ConfigError(`${fileSetting}: ${path} must have exactly one line, with the password`);
  return password;
}
