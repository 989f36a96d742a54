import { sourceOf } from "@/src/base/address_range.ts";
import type { Clock } from "@/src/base/clock.ts";
import { FleetError } from "@/src/base/errors.ts";
import { humanDuration } from "@/src/base/duration.ts";

/** Hashes passwords with a deliberately slow function, only a few at a time. */
export interface PasswordHasher {
  /** @throws FleetError unavailable when too many passwords wait to be hashed */
  hash(password: string): Promise<string>;
  /**
   * Whether the password is right. If `hash` is undefined, takes as long as a real check and
   * returns false.
   * @throws FleetError unavailable when too many passwords wait to be checked
   */
  matches(password: string, hash: string | undefined): Promise<boolean>;
}

/**
 * Limits for wrong passwords within {@link WINDOW_MS}. Once a limit is reached, further attempts
 * are throttled. `MAX_WRONG_PER_NAME` does not apply if the account has logged in from the same
 * address before.
 */
export const MAX_WRONG_PER_NAME_AND_ADDRESS = 10;
export const MAX_WRONG_PER_ADDRESS = 30;
export const MAX_WRONG_PER_NAME = 100;
export const WINDOW_MS = 15 * 60_000;
/** The initial lockout time once a limit is reached; each further wrong password doubles it. */
export const FIRST_WAIT_MS = 5_000;
/**
 * Maximum size of the map of failure counters, and of the map of known account/address pairs.
 * Beyond this size, the oldest entries are evicted.
 */
const MAX_COUNTED = 10_000;
/**
 * Only this many characters of a name are used to count attempts, so that an attacker's long names
 * cannot fill the memory. No account has a longer name.
 */
const MAX_NAME_LENGTH = 100;
const MIN_LENGTH = 12;
const MAX_LENGTH = 1_000;

interface Count {
  readonly max: number;
  readonly sinceMs: number;
  wrong: number;
  /** Attempts before this time are refused. */
  nextMs: number;
}

/**
 * Checks passwords, and refuses further attempts for a while after many wrong passwords. An
 * attacker who keeps guessing is locked out. The account's owner can still log in from an address
 * that they have logged in from before, unless the attacker uses the same address.
 */
export class Passwords {
  readonly #hasher: PasswordHasher;
  readonly #clock: Pick<Clock, "monotonic">;
  readonly #counts = new Map<string, Count>();
  /** Pairs of an account name and an address from which this account has logged in. */
  readonly #known = new Map<string, true>();

  constructor(hasher: PasswordHasher, clock: Pick<Clock, "monotonic">) {
    this.#hasher = hasher;
    this.#clock = clock;
  }

  /**
   * @throws FleetError invalid for a password that is too short or too long; unavailable when too
   * many passwords wait to be hashed
   */
  async hash(password: string): Promise<string> {
    if (password.length < MIN_LENGTH) {
      throw new FleetError("invalid", `a password has at least ${MIN_LENGTH} characters`);
    }
    if (password.length > MAX_LENGTH) {
      throw new FleetError("invalid", `a password has at most ${MAX_LENGTH} characters`);
    }
    return await this.#hasher.hash(password);
  }

  /**
   * Returns true if the password is right. The check takes the same time whether or not an account
   * with this name exists.
   * @throws FleetError unavailable while the name or the address is throttled after wrong
   * passwords, or when too many passwords are waiting to be hashed
   */
  async check(
    password: string,
    { name, address, hash }: {
      readonly name: string;
      readonly address: string;
      readonly hash: string | undefined;
    },
  ): Promise<boolean> {
    const who = name.toLowerCase().slice(0, MAX_NAME_LENGTH);
    const from = sourceOf(address);
    const both = `${who} ${from}`;
    const counts = [
      this.#count(`both ${both}`, MAX_WRONG_PER_NAME_AND_ADDRESS, `for ${name} from ${address}`),
      this.#count(`address ${from}`, MAX_WRONG_PER_ADDRESS, `from ${address}`),
    ];
    if (!this.#known.has(both)) {
      counts.push(this.#count(`name ${who}`, MAX_WRONG_PER_NAME, `for ${name}`));
    }
    // Count the attempt as wrong before its result is known, so that parallel attempts cannot
    // exceed the limit.
    for (const count of counts) {
      const over = ++count.wrong - count.max;
      if (over >= 0) count.nextMs = this.#clock.monotonic() + FIRST_WAIT_MS * 2 ** over;
    }
    const takeBack = () => {
      for (const count of counts) {
        count.wrong--;
        count.nextMs = 0;
      }
    };
    try {
      const isRight = await this.#hasher.matches(password.slice(0, MAX_LENGTH), hash);
      if (isRight) {
        takeBack();
        keep(this.#known, both, true);
      }
      return isRight;
    } catch (error) {
      takeBack();
      throw error;
    }
  }

  /** @throws FleetError unavailable while attempts for this key are throttled */
  #count(key: string, max: number, whose: string): Count {
    const now = this.#clock.monotonic();
    const known = this.#counts.get(key);
    if (known && now - known.sinceMs < WINDOW_MS) {
      if (now >= known.nextMs) return known;
      const rest = humanDuration(Math.min(known.nextMs, known.sinceMs + WINDOW_MS) - now + 999);
      throw new FleetError(
        "unavailable",
        `too many wrong passwords ${whose}: try again in ${rest}, or log in with a link of fleet ui`,
      );
    }
    const count = { max, sinceMs: now, wrong: 0, nextMs: 0 };
    keep(this.#counts, key, count);
    return count;
  }
}

/**
 * Inserts an entry as the map's newest, and evicts the oldest entries if there are more than
 * {@link MAX_COUNTED}.
 */
function keep<T>(map: Map<string, T>, key: string, value: T): void {
  map.delete(key);
  map.set(key, value);
  for (const oldest of map.keys()) {
    if (map.size <= MAX_COUNTED) break;
    map.delete(oldest);
  }
}

declare module "@/src/api/routes/parts.ts" {
  interface FeatureParts {
    readonly passwords: Passwords;
  }
}
