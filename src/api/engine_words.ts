import { FleetError } from "../base/errors.ts";
import type { EngineFetch } from "./engine_fetch.ts";

/** The oldest API version with Docker's swarm routes. */
const OLDEST = "1.24";
/** Headers on every answer of Docker's daemon; clients read the server's version from them. */
const HEADERS = ["api-version", "ostype", "server"] as const;

/**
 * A cache of the engine's response headers, which fleet adds to its own responses. The cache is
 * filled on first use, and refreshed whenever a client pings the API.
 */
export class EngineWords {
  readonly #engine: EngineFetch;
  #headers: ReadonlyMap<string, string> = new Map();

  constructor(engine: EngineFetch) {
    this.#engine = engine;
  }

  /** Caches the headers from a response of the engine. */
  note(headers: Headers): void {
    const found = HEADERS.flatMap((name) => {
      const value = headers.get(name);
      return value === null ? [] : [[name, value] as const];
    });
    if (found.length > 0) this.#headers = new Map(found);
  }

  /** Adds the engine's headers to one of fleet's own responses. */
  sign(response: Response): Response {
    const { headers } = response;
    this.#headers.forEach((value, name) => headers.has(name) || headers.set(name, value));
    return response;
  }

  /**
   * Fetches the engine's headers if they are not known yet. A failure is ignored, so that requests
   * about the cluster are still served while the engine does not answer.
   */
  async learn(): Promise<void> {
    if (this.#headers.size > 0) return;
    try {
      const response = await this.#engine("/_ping", { method: "HEAD" });
      await response.body?.cancel();
      this.note(response.headers);
    } catch {
      // The next request tries again.
    }
  }

  /**
   * @throws FleetError invalid for a version prefix that is too new for the engine, or too old for
   * swarm routes
   */
  check(target: string): void {
    const version = /^\/v(\d+\.\d+)\//.exec(target)?.[1];
    if (version === undefined) return;
    const newest = this.#headers.get("api-version");
    if (newest !== undefined && compareVersions(version, newest) > 0) {
      throw new FleetError(
        "invalid",
        `client version ${version} is too new. Maximum supported API version is ${newest}`,
      );
    }
    if (compareVersions(version, OLDEST) < 0) {
      throw new FleetError(
        "invalid",
        `client version ${version} is too old. Minimum supported API version is ${OLDEST}, please upgrade your client to a newer version`,
      );
    }
  }
}

/** Negative, positive or 0 when `a` is older than, newer than or equal to `b`. */
export function compareVersions(a: string, b: string): number {
  const [majorA = 0, minorA = 0] = a.split(".").map(Number);
  const [majorB = 0, minorB = 0] = b.split(".").map(Number);
  return majorA - majorB || minorA - minorB;
}
