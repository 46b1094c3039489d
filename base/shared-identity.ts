// core: lets copies of the client in one process work together: `ottla` beside `ottla-client`, or a bundled
// copy beside an installed one. The names given here are a contract between releases, so change a name when
// what it stands for changes incompatibly.

type Class = abstract new (...args: never[]) => object;

const ordinaryHasInstance = Function.prototype[Symbol.hasInstance];

/** Makes `instanceof type` true for instances of the class with this name in any copy, and its subclasses. */
export function shareClass(type: Class, name: string): void {
  const brand = Symbol.for(`ottla.class.${name}`);
  Object.defineProperty(type.prototype, brand, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: Class, value: unknown): boolean {
      if (ordinaryHasInstance.call(this, value)) return true;
      // Subclasses inherit this method, but an instance of their parent is not one of theirs.
      if (this !== type || typeof value !== "object" || value === null) return false;
      return Object.getPrototypeOf(value)?.[brand] === true;
    },
  });
}

/** The value that all copies know by this name. The first to ask creates it. */
export function sharedValue<T>(name: string, create: () => T): T {
  const values = globalThis as unknown as Record<symbol, T | undefined>;
  return (values[Symbol.for(`ottla.${name}`)] ??= create());
}
