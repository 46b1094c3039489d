// Packages that only some connectors need. They are installed by those who use them.
import { ConfigError } from "../errors.ts";

/** Throws ConfigError with the command that installs the package. */
export async function optionalPackage<T>(name: string, load: () => Promise<T>): Promise<T> {
  try {
    return await load();
  } catch (error) {
    if ((error as { code?: unknown }).code !== "ERR_MODULE_NOT_FOUND") throw error;
    throw new ConfigError(`this connector needs the package ${name}; install it with: npm install ${name}`);
  }
}
