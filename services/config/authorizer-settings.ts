// core: the settings of the authorizer and of the audit log.
import { parseSuperUsers } from "../../proto/security/authorizer.ts";
import { boolean, ConfigError, choice, long, setting, string, type ValueType } from "./setting-types.ts";

export const modeSetting = "ottla.authorizer.mode";

export const standardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
/** The same rules, in Kafka's releases with ZooKeeper. */
const aclAuthorizer = "kafka.security.authorizer.AclAuthorizer";

/** True: requests are authorized. */
const authorizerClass: ValueType<boolean> = {
  name: "string",
  allowed: `${standardAuthorizer}, or empty`,
  parse(name, text) {
    const value = text.trim();
    if (value === "" || value === standardAuthorizer || value === aclAuthorizer) return value !== "";
    throw new ConfigError(
      `${name}: the value is "${text}"; Ottla cannot load Java classes, so it must be ${standardAuthorizer}`,
    );
  },
};

export const principals: ValueType<string[]> = {
  name: "string",
  allowed: "principals separated by semicolons",
  parse(name, text) {
    const found = parseSuperUsers(text);
    const bad = found.find((principal) => !principal.includes(":") || /,\s*User:/.test(principal));
    if (bad === undefined) return found;
    throw new ConfigError(
      `${name}: "${bad}" is not a principal; write each with its type and separate them with semicolons, ` +
        "as in User:admin;User:CN=ops,O=Example",
    );
  },
};

export const authorizerSettings = [
  setting(
    "authorizer.class.name",
    authorizerClass,
    "",
    "Turns on ACLs. Without it, every client may do everything. Set it on all nodes.",
  ),
  setting("super.users", principals, "", "The principals that may do everything, whatever the ACLs say."),
  setting(
    "allow.everyone.if.no.acl.found",
    boolean,
    "false",
    "Whether everyone may use a resource that no ACL of any principal matches.",
  ),
  setting(
    modeSetting,
    choice("enforce", "audit"),
    "enforce",
    "With `audit`, requests that the ACLs do not allow are served, and recorded in the audit log.",
  ),
  setting(
    "ottla.audit.log.file",
    string,
    null,
    "The file for logins, denials and changes, as JSON lines. Without it, a node with security settings " +
      "writes them to its own log.",
  ),
  setting(
    "ottla.audit.log.max.bytes",
    long(1024),
    "104857600",
    "At this size the audit log is renamed to `FILE.1`, which replaces the previous one.",
  ),
] as const;
