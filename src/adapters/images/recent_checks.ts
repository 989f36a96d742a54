/**
 * After a file has matched its digest, it is not checked again for this long. Many nodes often read
 * the same file right after a push.
 */
const TRUST_MS = 60_000;

/** Remembers which files have matched their digest within the last {@link TRUST_MS}. */
export class RecentChecks {
  readonly #now: () => number;
  /** The oldest check comes first. */
  readonly #checks = new Map<string, { readonly atMs: number; state: string }>();

  constructor(now: () => number) {
    this.#now = now;
  }

  add(digest: string, file: Deno.FileInfo): void {
    this.#checks.delete(digest);
    this.#checks.set(digest, { atMs: this.#now(), state: stateOf(file) });
    for (const [oldest, { atMs }] of this.#checks) {
      if (this.#now() - atMs < TRUST_MS) break;
      this.#checks.delete(oldest);
    }
  }

  /** True if the file was checked recently, and no program has written to it since. */
  has(digest: string, file: Deno.FileInfo): boolean {
    const check = this.#checks.get(digest);
    return check?.state === stateOf(file) && this.#now() - check.atMs < TRUST_MS;
  }

  /** Keeps a check valid after fleet itself has set the file's modification time. */
  touched(digest: string, before: Deno.FileInfo, after: Deno.FileInfo): void {
    if (this.has(digest, before)) this.#checks.get(digest)!.state = stateOf(after);
    else this.#checks.delete(digest);
  }
}

const stateOf = ({ ino, size, mtime }: Deno.FileInfo): string =>
  `${ino} ${size} ${mtime?.getTime()}`;
