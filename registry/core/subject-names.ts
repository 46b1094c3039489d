// core: subjects and their contexts. `:.eu:orders` is the subject `orders` in the context `.eu`, which counts
// its own ids, and `:.eu:` stands for the context itself.

export const defaultContext = ".";

export function splitSubject(subject: string): { context: string; name: string } {
  if (!subject.startsWith(":.")) return { context: defaultContext, name: subject };
  const end = subject.indexOf(":", 1);
  if (end === -1) return { context: subject.slice(1), name: "" };
  return { context: subject.slice(1, end), name: subject.slice(end + 1) };
}

export function contextOf(subject: string): string {
  return splitSubject(subject).context;
}

/** The stored spelling of a subject. One that names no context is taken to be in `within`. */
export function qualified(subject: string, within: string = defaultContext): string {
  const { context, name } = subject.startsWith(":.")
    ? splitSubject(subject)
    : { context: within, name: subject };
  return context === defaultContext && !name.startsWith(":.") ? name : `:${context}:${name}`;
}

/** A prefix that begins with `:*:` matches in every context. */
export function hasPrefix(subject: string, prefix: string): boolean {
  const { context, name } = splitSubject(subject);
  if (prefix.startsWith(":*:")) return name.startsWith(prefix.slice(3));
  const wanted = splitSubject(prefix);
  return context === wanted.context && name.startsWith(wanted.name);
}

/** Whether a scope contains a subject. The scope is a subject, a context, or "" for the whole registry. */
export function isInScope(subject: string, scope: string): boolean {
  if (scope === "" || scope === subject) return true;
  const { context, name } = splitSubject(scope);
  return name === "" && contextOf(subject) === context;
}

/** No topic has a colon in its name. */
const restoredPrefix = "ottla-restored-ids:";
const restoredPrefixes = new RegExp(`^(${restoredPrefix})+`);

/** Where an import keeps the ids of a subject's replaced versions. */
export function restoredSubjectOf(subject: string): string {
  return qualified(restoredPrefix + splitSubject(subject).name, contextOf(subject));
}

/** The inverse of `restoredSubjectOf`. Any other subject is its own origin. */
export function originOf(subject: string): string {
  const { name } = splitSubject(subject);
  return subject.slice(0, subject.length - name.length) + name.replace(restoredPrefixes, "");
}
