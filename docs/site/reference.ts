// Writes the API reference with TypeDoc, from the built declarations of each entry point in package.json.
import { globSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { Application, Converter, type TypeDocOptions } from "typedoc";
import type { PluginOptions } from "typedoc-plugin-markdown";
import type { DefaultTheme } from "vitepress";
import manifest from "../../package.json" with { type: "json" };
import { root, staging } from "./paths.ts";
import { pruneUnexported, unexported } from "./unexported.ts";

const folder = join(staging, "api");
const entries = Object.entries(manifest.exports).flatMap(([path, target]) =>
  typeof target === "string"
    ? []
    : { name: `ottla${path.slice(1)}`, file: join(staging, target.types.require) },
);

const options: TypeDocOptions & PluginOptions & { internalModule: string } = {
  name: "API reference",
  entryPoints: entries.map(({ file }) => file.replaceAll("\\", "/")),
  tsconfig: join(staging, "tsconfig.json"),
  plugin: ["typedoc-plugin-markdown", "typedoc-plugin-missing-exports"].map((name) =>
    import.meta.resolve(name),
  ),
  internalModule: unexported,
  out: folder,
  readme: "none",
  logLevel: "Warn",
  excludeInternal: true,
  excludeProtected: true,
  excludeExternals: true,
  disableSources: true,
  groupOrder: ["Classes", "Functions", "Constructors", "Methods", "*"],
  entryFileName: "index",
  hidePageHeader: true,
  expandObjects: true,
  expandParameters: true,
  indexFormat: "table",
  parametersFormat: "table",
  enumMembersFormat: "table",
  pageTitleTemplates: { member: "{name}" },
};

/** Copies the declarations, and tags each `type XOptions = A & B` so that its page lists the options. */
function stageDeclarations(): void {
  const intersection = /\*\/\n(?=export type \w+Options\b.* & )/g;
  for (const file of globSync("dist/**/{*.d.{ts,cts,mts},package.json}", { cwd: root })) {
    const text = readFileSync(join(root, file), "utf8");
    mkdirSync(dirname(join(staging, file)), { recursive: true });
    writeFileSync(join(staging, file), text.replace(intersection, "\n * @interface $&"));
  }
}

/** Returns the sidebars of the reference, by the path that they are shown under. */
export async function stageReference(): Promise<DefaultTheme.SidebarMulti> {
  stageDeclarations();
  const config = { extends: join(root, "tsconfig.json"), files: options.entryPoints, include: [] };
  writeFileSync(options.tsconfig!, JSON.stringify(config));
  const app = await Application.bootstrapWithPlugins(options);
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    for (const module of project.children ?? [])
      module.name = entries.find(({ file }) => basename(file, ".d.cts") === module.name)!.name;
    pruneUnexported(project, app.serializer);
  });
  const project = await app.convert();
  // "Inherited from" below every method would mostly name classes that users never see.
  for (const member of Object.values(project?.reflections ?? {}))
    if (member.isDeclaration() || member.isSignature()) delete member.inheritedFrom;
  if (project !== undefined) await app.generateOutputs(project);
  if (project === undefined || app.logger.hasErrors())
    throw new Error("TypeDoc failed; see its output above.");
  writeFileSync(join(folder, "index.md"), overview());
  return Object.fromEntries([
    ["/api/", sidebarOf(null)],
    ...entries.map(({ name }) => [`/api/${name}/`, sidebarOf(name)]),
  ]);
}

function overview(): string {
  return `# API reference

This reference is generated from the type declarations of Ottla ${manifest.version}. For explanations and complete
programs, read [the manual](../index.md).

${entries.map(({ name }) => `- [\`${name}\`](${name}/index.md)`).join("\n")}

\`ottla/kafkajs\` has the declarations of kafkajs itself, under [its license](/kafkajs-license.txt).
[Coming from kafkajs](../guide/from-kafkajs.md) lists the
differences in behavior.

Types under *${unexported}* appear in public signatures, but you cannot import them by name.
`;
}

/** Every page contains its sidebar, so the hundreds of types are listed only on their entry point's page. */
function sidebarOf(current: string | null): DefaultTheme.SidebarItem[] {
  const membersOf = (name: string): DefaultTheme.SidebarItem[] =>
    readdirSync(join(folder, name))
      .filter((kind) => ["classes", "functions"].includes(kind))
      .flatMap((kind) => readdirSync(join(folder, name, kind)).map((file) => `/api/${name}/${kind}/${file}`))
      .map((link) => ({ text: basename(link, ".md"), link }));
  const items = entries.map(({ name }) => ({ text: name, link: `/api/${name}/` }));
  const members = current === null ? [] : [{ text: current, items: membersOf(current) }];
  return [{ text: "API reference", link: "/api/", items }, ...members];
}
