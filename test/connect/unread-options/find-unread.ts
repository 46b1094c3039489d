// test: uses TypeScript's type checker to find options that are declared but never read.
//
// A call that takes an option table, such as `source(...)` or `readOptions(...)`, owns its options. An option
// is read if code that the owner refers to, directly or not, accesses the property of the parsed values that
// stems from that very declaration. Copying the value into a field of an interface counts only if that field
// is read in turn.
import { dirname, join, relative, resolve } from "node:path";
import * as ast from "typescript/unstable/ast";
import { API, type Checker, type Type, type Symbol as TypeSymbol } from "typescript/unstable/sync";

const root = resolve(import.meta.dirname, "../../..");

/** These get the code that reads the options as an argument. */
const definers = /^(source|sink|transform|predicate|forParts|converterType|registryConverter)$/;
/** The options are read by the function that contains such a call. */
const readers = /^(readOptions|requireOptions)$/;

export interface OptionOwner {
  /** The file, and the name of the top-level declaration that contains the call. */
  readonly place: string;
  readonly callee: string;
  /** Without `ignored` and `unsupported` options. */
  readonly options: readonly string[];
  readonly unread: readonly string[];
}

interface Read {
  readonly name: string;
  /** Where the property is declared. Empty for a key of a plain record. */
  readonly declarations: readonly string[];
  readonly isOfInterface: boolean;
  /** The fields of interfaces into which the value is copied. Empty if it is used in another way. */
  readonly copiedTo: readonly string[];
  readonly node: ast.Node;
}

function descendants(node: ast.Node, found: ast.Node[] = []): ast.Node[] {
  found.push(node);
  node.forEachChild((child) => void descendants(child, found));
  return found;
}

const statementOf = (node: ast.Node): ast.Node =>
  ast.isSourceFile(node.parent) ? node : statementOf(node.parent);
const idsOf = (symbol: TypeSymbol | undefined): string[] =>
  symbol?.declarations.map(({ path, index }) => `${path}#${index}`) ?? [];

function declaredNames(statement: ast.Node): string[] {
  if (ast.isFunctionDeclaration(statement) || ast.isClassDeclaration(statement))
    return [statement.name!.text];
  if (!ast.isVariableStatement(statement)) return [];
  return statement.declarationList.declarations.flatMap(({ name }) =>
    descendants(name)
      .filter(ast.isIdentifier)
      .map(({ text }) => text),
  );
}

/** Follows names to the top-level declarations that they refer to, across imports. */
class References {
  readonly #statements = new Map<string, ast.Node>();
  readonly #imports = new Map<string, string>();

  constructor(files: readonly ast.SourceFile[]) {
    for (const { fileName, statements } of files) {
      for (const statement of statements) {
        for (const name of declaredNames(statement)) this.#statements.set(`${fileName}#${name}`, statement);
        if (!ast.isImportDeclaration(statement)) continue;
        const from = join(dirname(fileName), (statement.moduleSpecifier as ast.StringLiteral).text);
        for (const { name, propertyName } of descendants(statement).filter(ast.isImportSpecifier)) {
          this.#imports.set(`${fileName}#${name.text}`, `${from}#${(propertyName ?? name).text}`);
        }
      }
    }
  }

  /** All nodes of `start` and of the declarations that it depends on. */
  reachableFrom(start: ast.Node): Set<ast.Node> {
    const tops = new Set([start]);
    const nodes = new Set<ast.Node>();
    for (const top of tops) {
      const { fileName } = top.getSourceFile();
      for (const node of descendants(top)) {
        nodes.add(node);
        if (ast.isCallExpression(node) && node.expression.kind === ast.SyntaxKind.ImportKeyword) {
          const from = join(dirname(fileName), (node.arguments[0] as ast.StringLiteral).text ?? "");
          for (const [key, statement] of this.#statements)
            if (key.startsWith(`${from}#`)) tops.add(statement);
        }
        if (!ast.isIdentifier(node) || ast.isTypeQueryNode(node.parent)) continue;
        if (
          (node.parent as { name?: ast.Node }).name === node &&
          !ast.isShorthandPropertyAssignment(node.parent)
        )
          continue;
        const key = `${fileName}#${node.text}`;
        const statement = this.#statements.get(this.#imports.get(key) ?? key);
        if (statement !== undefined) tops.add(statement);
      }
    }
    return nodes;
  }
}

const membersOf = (type: Type | undefined): readonly Type[] =>
  type === undefined ? [] : type.isUnionType() ? (type.getTypes() ?? []) : [type];

function isOption(checker: Checker, type: Type | undefined): boolean {
  return type !== undefined && checker.getPropertyOfType(type, "defaultText") !== undefined;
}

/** The interface fields that get the value of `node`, alone or as part of a larger expression. */
function copyTargets(checker: Checker, node: ast.Node): string[] {
  let at = node.parent;
  while (ast.isExpression(at) && !ast.isArrowFunction(at)) at = at.parent;
  if (!ast.isPropertyAssignment(at) || !ast.isIdentifier(at.name)) return [];
  const { text } = at.name;
  return membersOf(checker.getContextualType(at.parent as ast.Expression)).flatMap((type) => {
    const field = checker.getPropertyOfType(type, text);
    const isOfInterface = field?.declarations.every(
      ({ kind, path }) =>
        kind === ast.SyntaxKind.PropertySignature && /\/connect\/(config\/|.*planted)/.test(path),
    );
    return isOfInterface ? idsOf(field) : [];
  });
}

function readsIn(checker: Checker, nodes: readonly ast.Node[]): Read[] {
  const reads: Read[] = [];
  const add = (node: ast.Node, name: string, symbol: TypeSymbol | undefined): void => {
    let copiedTo: string[] | undefined;
    reads.push({
      name,
      node,
      declarations: idsOf(symbol),
      isOfInterface: symbol?.declarations[0]?.kind === ast.SyntaxKind.PropertySignature,
      get copiedTo() {
        copiedTo ??= ast.isBindingElement(node) ? [] : copyTargets(checker, node);
        return copiedTo;
      },
    });
  };
  const addOf = (node: ast.Node, object: ast.Node, name: string): void => {
    const type = checker.getApparentType(checker.getNonNullableType(checker.getTypeAtLocation(object)!)!)!;
    add(node, name, checker.getPropertyOfType(type, name));
  };
  const accesses = nodes.filter(ast.isPropertyAccessExpression);
  const symbols = checker.getSymbolAtLocation(accesses.map(({ name }) => name));
  for (const [index, node] of accesses.entries()) add(node, node.name.text, symbols[index]);
  const elements = nodes.filter(ast.isElementAccessExpression);
  const keyTypes = checker.getTypeAtLocation(elements.map(({ argumentExpression }) => argumentExpression));
  for (const [index, node] of elements.entries()) {
    const keyType = keyTypes[index];
    const keys = keyType?.isTypeParameter() ? checker.getBaseConstraintOfType(keyType) : keyType;
    for (const key of membersOf(keys)) if (key.isStringLiteralType()) addOf(node, node.expression, key.value);
  }
  for (const node of nodes.filter(ast.isBindingElement)) {
    const key = node.propertyName ?? node.name;
    if (!ast.isObjectBindingPattern(node.parent) || node.dotDotDotToken !== undefined) continue;
    if (key !== undefined && (ast.isIdentifier(key) || ast.isStringLiteral(key)))
      addOf(node, node.parent, key.text);
  }
  return reads;
}

/** The implemented options in the table that a call takes, as an argument or as that argument's `options`. */
function optionsOf(checker: Checker, given: readonly ast.Node[]): TypeSymbol[] {
  const tables = checker.getTypeAtLocation([...given]).flatMap((type) => {
    const options = type?.isObjectType() ? checker.getPropertyOfType(type, "options") : undefined;
    return [type, options && checker.getTypeOfSymbol(options)];
  });
  return tables
    .flatMap((table) =>
      table?.isObjectType() || table?.isIntersectionType() ? checker.getPropertiesOfType(table) : [],
    )
    .filter((property) => {
      const type = checker.getTypeOfSymbol(property);
      if (!isOption(checker, type)) return false;
      // `ignored` and `unsupported` have no value to read.
      const value = checker.getTypeOfSymbol(checker.getPropertyOfType(type!, "defaultValue")!)!;
      return !/^unknown$|Record<string, \{\}>/.test(checker.typeToString(value));
    });
}

/** Parsing alone honours such an option, because it refuses every other value. */
function hasOneChoice(checker: Checker, option: TypeSymbol): boolean {
  return /^Option<"[^"]*">$/.test(checker.typeToString(checker.getTypeOfSymbol(option)!));
}

function analyze(checker: Checker, files: readonly ast.SourceFile[]): OptionOwner[] {
  const nodes = files.flatMap((file) => descendants(file));
  const references = new References(files);
  const reads = Map.groupBy(readsIn(checker, nodes), ({ name }) => name);
  const byDeclaration = new Map<string, Read[]>();
  for (const read of [...reads.values()].flat()) {
    for (const id of read.declarations) byDeclaration.set(id, [...(byDeclaration.get(id) ?? []), read]);
  }
  const isUsed = (read: Read, trail: readonly Read[] = []): boolean => {
    if (trail.includes(read)) return false;
    const next = read.copiedTo.flatMap((id) => byDeclaration.get(id) ?? []);
    return read.copiedTo.length === 0 || next.some((item) => isUsed(item, [...trail, read]));
  };
  // Each converter with a registry has these besides the options that it passes.
  const shared = nodes
    .filter(ast.isVariableDeclaration)
    .map(({ name }) => name)
    .filter((name) => ast.isIdentifier(name) && name.text === "registryOptions")
    .filter((name) => name.getSourceFile().fileName.endsWith("registry-options.ts"));
  return nodes.filter(ast.isCallExpression).flatMap((call) => {
    const callee = ast.isIdentifier(call.expression) ? call.expression.text : "";
    const given = [...call.arguments, ...(callee === "registryConverter" ? shared : [])];
    const options = definers.test(callee) || readers.test(callee) ? optionsOf(checker, given) : [];
    if (options.length === 0) return [];
    const statement = statementOf(call);
    const reachable = references.reachableFrom(definers.test(callee) ? call : statement);
    const isRead = (option: TypeSymbol): boolean =>
      (reads.get(option.name) ?? []).some((read) => {
        if (!reachable.has(read.node) || isOption(checker, checker.getTypeAtLocation(read.node)))
          return false;
        // Values can also be passed as an interface with the same keys. Only options have dots in their
        // names.
        const isOfInterface = option.name.includes(".") && read.isOfInterface;
        return (isOfInterface || idsOf(option).some((id) => read.declarations.includes(id))) && isUsed(read);
      });
    return {
      place: `${relative(root, call.getSourceFile().fileName)} ${declaredNames(statement)[0]}`,
      callee,
      options: options.map(({ name }) => name),
      unread: options
        .filter((option) => !hasOneChoice(checker, option) && !isRead(option))
        .map(({ name }) => name),
    };
  });
}

/** The owners of options in connect/, without its tests, and in planted.ts. */
export function findOptionOwners(): OptionOwner[] {
  const api = new API({ cwd: root });
  try {
    const config = join(import.meta.dirname, "tsconfig.json");
    const { program, checker } = api.updateSnapshot({ openProjects: [config] }).getProject(config)!;
    const names = program
      .getSourceFileNames()
      .filter((name) => /^(test\/)?connect\//.test(relative(root, name)));
    return analyze(
      checker,
      names.map((name) => program.getSourceFile(name)!),
    );
  } finally {
    api.close();
  }
}
