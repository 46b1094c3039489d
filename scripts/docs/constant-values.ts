// Works out the values of expressions in one source file without running it. It knows literals, constants,
// loops over constant tables, and the parameters of local helper functions.
import { type Node, parseSync } from "oxc-parser";

/** Stands for a value that is only known at run time. */
export const unknown: unique symbol = Symbol("unknown");

/** The values of loop variables and parameters. */
type Bindings = ReadonlyMap<string, unknown>;

export class ConstantValues {
  readonly calls: Extract<Node, { type: "CallExpression" }>[] = [];
  readonly #parents = new Map<Node, Node>();

  constructor(path: string, text: string) {
    this.#visit(parseSync(path, text).program);
  }

  #visit(node: Node): void {
    if (node.type === "CallExpression") this.calls.push(node);
    for (const child of Object.values(node).flat()) {
      if (typeof child?.type !== "string") continue;
      this.#parents.set(child, node);
      this.#visit(child);
    }
  }

  /** The values of a call's arguments, for each way in which the file reaches the call. */
  argumentsOf(call: Extract<Node, { type: "CallExpression" }>): unknown[][] {
    return this.#bindingsAt(call).map((bindings) =>
      call.arguments.map((one) => this.#valueOf(one, bindings)),
    );
  }

  /** One result for each iteration of the loops around `node`, and each call of the helper that holds it. */
  #bindingsAt(node: Node): Bindings[] {
    const parent = this.#parents.get(node);
    if (parent === undefined) return [new Map()];
    if (parent.type === "ForOfStatement" && parent.left.type === "VariableDeclaration") {
      const pattern = parent.left.declarations[0]!.id;
      return this.#bindingsAt(parent).flatMap((outer) => {
        const items = this.#valueOf(parent.right, outer);
        return (Array.isArray(items) ? items : [unknown]).map((item) => bind(outer, pattern, item));
      });
    }
    const isHelper = node.type === "ArrowFunctionExpression" && parent.type === "VariableDeclarator";
    if (!isHelper || parent.id.type !== "Identifier") return this.#bindingsAt(parent);
    const { name } = parent.id;
    const calls = this.calls.filter(
      ({ callee }) => callee.type === "Identifier" && callee.name === name && this.#constant(callee) === node,
    );
    // A function that is only passed on has unknown arguments.
    const lists =
      calls.length === 0 ? [node.params.map(() => unknown)] : calls.flatMap((one) => this.argumentsOf(one));
    return lists.map((values) =>
      node.params.reduce<Bindings>((all, parameter, at) => {
        if (parameter.type !== "AssignmentPattern") return bind(all, parameter, values[at]);
        return bind(all, parameter.left, values[at] ?? this.#valueOf(parameter.right, all));
      }, new Map()),
    );
  }

  /** The expression with which the nearest `const` of this name is declared. */
  #constant(use: Node & { readonly name: string }): Node | null {
    for (let scope = this.#parents.get(use); scope !== undefined; scope = this.#parents.get(scope)) {
      if (scope.type !== "Program" && scope.type !== "BlockStatement") continue;
      const found = scope.body
        .map((one) => (one.type === "ExportNamedDeclaration" ? one.declaration : one))
        .flatMap((one) =>
          one?.type === "VariableDeclaration" && one.kind === "const" ? one.declarations : [],
        )
        .find(({ id }) => id.type === "Identifier" && id.name === use.name);
      if (found !== undefined) return found.init;
    }
    return null;
  }

  #valueOf(node: Node | null, bindings: Bindings): unknown {
    const of = (child: Node | null): unknown => this.#valueOf(child, bindings);
    switch (node?.type) {
      case "Literal":
        return node.value;
      case "Identifier":
        return bindings.has(node.name) ? bindings.get(node.name) : of(this.#constant(node));
      case "TSAsExpression":
        return of(node.expression);
      case "ArrayExpression":
        return node.elements.map(of);
      case "ObjectExpression":
        return Object.fromEntries(
          node.properties.flatMap((one) =>
            one.type === "Property" && one.key.type === "Identifier" ? [[one.key.name, of(one.value)]] : [],
          ),
        );
      case "TemplateLiteral": {
        const values = node.expressions.map(of);
        const raw = node.quasis.map(({ value }) => value.cooked ?? "");
        return values.includes(unknown) ? unknown : String.raw({ raw }, ...values);
      }
      case "BinaryExpression": {
        const left = of(node.left);
        const right = of(node.right);
        if (typeof left !== "string" || typeof right !== "string") return unknown;
        if (node.operator === "+") return left + right;
        return node.operator === "===" ? left === right : unknown;
      }
      case "ConditionalExpression": {
        const test = of(node.test);
        return test === unknown ? unknown : of(test ? node.consequent : node.alternate);
      }
      case "CallExpression": {
        const object = calleeName(node.callee) === "Object.entries" ? of(node.arguments[0]!) : unknown;
        return object instanceof Object ? Object.entries(object) : unknown;
      }
      default:
        return unknown;
    }
  }
}

function bind(outer: Bindings, pattern: Node | null, value: unknown): Bindings {
  if (pattern?.type === "Identifier") return new Map(outer).set(pattern.name, value);
  if (pattern?.type !== "ArrayPattern") return outer;
  return pattern.elements.reduce<Bindings>(
    (all, element, at) => bind(all, element, Array.isArray(value) ? value[at] : unknown),
    outer,
  );
}

/** Such as `env.metrics.counter`. Anything other than a name is left empty. */
export function calleeName(node: Node): string {
  if (node.type === "MemberExpression") return `${calleeName(node.object)}.${calleeName(node.property)}`;
  return node.type === "Identifier" || node.type === "PrivateIdentifier" ? node.name : "";
}
