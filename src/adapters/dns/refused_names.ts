/** Remembers the names that the tasks of a service have asked for in vain, on internal networks. */

const MAX_SERVICES = 256;
const MAX_NAMES = 16;

export class RefusedNames {
  /** The oldest service comes first, and goes first. */
  readonly #byService = new Map<string, Set<string>>();

  add(service: string, name: string): void {
    const names = this.#byService.get(service) ?? new Set();
    if (names.size < MAX_NAMES) names.add(name.toLowerCase());
    this.#byService.set(service, names);
    const [oldest] = this.#byService.keys();
    if (this.#byService.size > MAX_SERVICES) this.#byService.delete(oldest!);
  }

  of(service: string): string[] {
    return [...this.#byService.get(service) ?? []];
  }
}
