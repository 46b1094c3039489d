// Values that the browser keeps for this console. If storage is blocked, they last until a reload.

const inMemory = new Map<string, string>();

/** Several consoles can share an origin behind a reverse proxy. */
const keyOf = (name: string): string => `ottla:${location.pathname}:${name}`;

export function stored(name: string): string | null {
  try {
    return localStorage.getItem(keyOf(name)) ?? inMemory.get(name) ?? null;
  } catch {
    return inMemory.get(name) ?? null;
  }
}

export function store(name: string, value: string): void {
  try {
    localStorage.setItem(keyOf(name), value);
  } catch {
    inMemory.set(name, value);
  }
}
