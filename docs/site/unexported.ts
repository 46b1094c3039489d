// Chooses the types that the reference shows although no entry point exports them, such as a window's options.
// typedoc-plugin-missing-exports adds every type that a declaration mentions, and so much of the implementation.
import { type DeclarationReflection, type ProjectReflection, ReflectionKind, type Serializer } from "typedoc";

/** The module, within each entry point, to which the plugin adds them. */
export const unexported = "unexported";

/** Public members mention these, but what is behind them is the implementation. */
const opaque = ["ClientEnv", "Herder"];
/** Inherited members are shown in place, so a base type needs no page. */
const inheritance = /^(inheritedFrom|overwrites|implementationOf|(extended|implemented)(Types|By))$/;

/** Keeps those that a reader can reach from an export, through parameters, results and properties. */
export function pruneUnexported(project: ProjectReflection, serializer: Serializer): void {
  const modules = project.getReflectionsByKind(ReflectionKind.Module) as DeclarationReflection[];
  const added = modules.filter(({ name }) => name === unexported);
  const unreached = new Map(added.flatMap(({ children = [] }) => children).map((type) => [type.id, type]));
  for (const type of unreached.values())
    for (const uncallable of type.getChildrenByKind(ReflectionKind.Constructor))
      project.removeReflection(uncallable);

  const reached = project
    .children!.flatMap(({ children = [] }) => children)
    .filter((one) => !added.includes(one));
  for (const declaration of reached)
    JSON.stringify(serializer.toObject(declaration), (key, value) => {
      const type = key === "target" ? unreached.get(value) : undefined;
      if (type !== undefined && !opaque.includes(type.name)) {
        unreached.delete(type.id);
        reached.push(type);
      }
      return inheritance.test(key) ? undefined : value;
    });
  for (const type of unreached.values()) project.removeReflection(type);
  for (const module of added) if (!module.children?.length) project.removeReflection(module);
}
