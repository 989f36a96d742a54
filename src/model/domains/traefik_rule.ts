/**
 * Parses the rule of a Traefik router into the hosts and paths that it matches. The errors complete
 * the sentence "Traefik's router NAME is not served: …".
 */
import { type Domain, hostName, isPath, withoutLastSlashes } from "./domain.ts";

/** A host, with an optional path prefix. */
type Place = Pick<Domain, "Host" | "Path">;

const TOKEN = /\s*(\|\||&&|[()!]|[A-Za-z]+|`[^`]*`|"[^"]*"|'[^']*'|,)/y;
/** Maximum number of host and path combinations in a rule. No hand-written rule has more. */
const MAX_PLACES = 100;
/** Enough for a host and a path in brackets for each place. It also bounds the recursion. */
const MAX_TOKENS = 1_500;

/** Joins the two sides of `&&`: one may give the host, and the other the path. */
function combine(left: Partial<Place>, right: Partial<Place>): Partial<Place> {
  const hasTwoHosts = left.Host !== undefined && right.Host !== undefined;
  const hasTwoPaths = left.Path !== undefined && right.Path !== undefined;
  if (hasTwoHosts || hasTwoPaths) throw new Error("its rule asks for two hosts or paths at once");
  return { ...left, ...right };
}

/** Parses Traefik's rules that consist of `Host`, `PathPrefix`, `&&`, `||` and brackets. */
export class Rule {
  readonly #tokens: string[] = [];
  #at = 0;

  constructor(text: string) {
    const end = text.trimEnd().length;
    TOKEN.lastIndex = 0;
    while (TOKEN.lastIndex < end) {
      const from = TOKEN.lastIndex;
      const token = TOKEN.exec(text)?.[1];
      if (token === undefined) throw new Error(`its rule cannot be read at "${text.slice(from)}"`);
      this.#tokens.push(token);
      if (this.#tokens.length > MAX_TOKENS) throw new Error("its rule is too long");
    }
  }

  /** Every combination of host and path that the rule matches. @throws Error */
  places(): Place[] {
    const found = this.#parseOr();
    if (this.#at < this.#tokens.length) throw new Error("its rule has a bracket too many");
    return found.map(({ Host, Path }) => {
      if (Host === undefined) throw new Error("its rule names no host");
      return Path ? { Host, Path } : { Host };
    });
  }

  #parseOr(): Partial<Place>[] {
    const found = this.#parseAnd();
    while (this.#take("||")) found.push(...this.#parseAnd());
    if (found.length > MAX_PLACES) throw new Error("its rule has too many hosts");
    return found;
  }

  #parseAnd(): Partial<Place>[] {
    let found = this.#parseTerm();
    while (this.#take("&&")) {
      const more = this.#parseTerm();
      if (found.length * more.length > MAX_PLACES) throw new Error("its rule has too many hosts");
      found = found.flatMap((left) => more.map((right) => combine(left, right)));
    }
    return found;
  }

  #parseTerm(): Partial<Place>[] {
    if (this.#take("(")) {
      const found = this.#parseOr();
      this.#expect(")");
      return found;
    }
    const kind = this.#next();
    const isHost = kind === "Host";
    if (!isHost && kind !== "PathPrefix") {
      throw new Error(`"${kind}" in its rule is not understood`);
    }
    this.#expect("(");
    const values: string[] = [];
    do {
      const quoted = this.#next();
      values.push(quoted.slice(1, -1));
    } while (this.#take(","));
    this.#expect(")");
    return values.map((value) => {
      if (isHost) return { Host: hostName(value) };
      const path = withoutLastSlashes(value);
      if (path !== "" && !isPath(path)) throw new Error(`"${path}" is not a path`);
      return { Path: path };
    });
  }

  /** Consumes any token. Empty at the end of the rule. */
  #next(): string {
    return this.#tokens[this.#at++] ?? "";
  }

  /** Consumes `token` if it comes next. */
  #take(token: string): boolean {
    if (this.#tokens[this.#at] !== token) return false;
    this.#at++;
    return true;
  }

  #expect(token: string): void {
    if (!this.#take(token)) throw new Error(`its rule lacks a "${token}"`);
  }
}
