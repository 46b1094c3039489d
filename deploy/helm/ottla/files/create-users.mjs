// entry: makes the users of the chart's components match the release. USERS is JSON: for each
// name, its password file and its rules as in an ACL file, which are null if that user is not needed any more.
// Every step can be repeated, so Kubernetes simply restarts the script after a failure. It passes
// --force, because it is fine if only the admin can change ACLs afterwards.
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const run = (...args) => spawnSync("ottla", args, { encoding: "utf8" });

function ottla(...args) {
  const { status, stdout, stderr, error } = run(...args, "--wait=60");
  if (status !== 0) throw new Error(`ottla ${args.join(" ")} has failed: ${error?.message ?? stderr}`);
  return stdout;
}

/** Replaces the user's ALLOWs. A DENY is the operator's, and removing it would widen the rights. */
function setRights(name, rules) {
  const denials = ottla("acl", "list", name)
    .split("\n")
    .filter((line) => line.split(/\s+/)[1] === "deny");
  const file = join(tmpdir(), "acls.txt");
  writeFileSync(file, [...rules.map((rule) => `${name} ${rule}`), ...denials].join("\n"));
  console.log(
    `${name}:\n${ottla("acl", "apply", file, `--principal=${name}`, "--delete", "--force").trim()}`,
  );
}

const logsIn = (name, file) => run("whoami", `--user=${name}`, `--password-file=${file}`).status === 0;

/** A password that works is left alone, because a new salt could fail a login that is in progress. */
function setPassword(name, file, exists) {
  if (exists && logsIn(name, file)) return;
  ottla("user", exists ? "password" : "add", name, `--new-password-file=${file}`);
  console.log(`${name}: its password is set`);
}

try {
  const existing = JSON.parse(ottla("user", "list", "--json")).map(({ name }) => name);
  for (const [name, user] of Object.entries(JSON.parse(process.env.USERS))) {
    if (user.rules !== null) {
      // The rights come first, so that a pod that can log in can also work.
      setRights(name, user.rules);
      setPassword(name, user.passwordFile, existing.includes(name));
    } else if (existing.includes(name) && logsIn(name, user.passwordFile)) {
      // Only the release's password shows that the user is not the operator's own.
      console.log(ottla("user", "delete", name, "--force").trim());
    } else if (existing.includes(name))
      console.log(`${name}: kept, because this release has not set its password`);
  }
} catch (error) {
  console.error(error.message);
  process.exit(1);
}
