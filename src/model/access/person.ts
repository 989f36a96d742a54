/** The person behind an API request, once authenticated, and the limits of that person's rights. */
import { globMatcher } from "../../base/glob.ts";
import type { Role } from "./roles.ts";
import { FleetError } from "../../base/errors.ts";

/** A person who has an account, together with the account's rights. */
export interface Person {
  readonly id: string;
  readonly name: string;
  readonly role: Role;
  /** Patterns for the names of the person's stacks; absent means all stacks. */
  readonly stacks?: readonly string[];
  /** Set for a limited account, which sees only its `stacks`. */
  readonly hideOthers?: true;
  /** Set if no policy gives the person access to hosts, where all apps can be read. */
  readonly keptFromHosts?: true;
  /** The person's current dashboard session. */
  readonly session?: string;
  /** Set if the request was authenticated with one of the person's tokens. */
  readonly byToken?: true;
}

/** The clone of a proof can have any app's data, so a name with this start is no deployer's. */
export const PROOF_PREFIX = "fleet-proof-";

/** Whether `stack` is one of the person's stacks. Pass "" for an object outside any stack. */
export function coversStack({ stacks }: Pick<Person, "stacks">, stack: string): boolean {
  if (stack.startsWith(PROOF_PREFIX)) return false;
  if (stacks === undefined) return true;
  return stack !== "" && stacks.some((pattern) => globMatcher(pattern)(stack));
}

/** Whether the person may read about `stack`. A request without a person may read everything. */
export const seesStack = (person: Person | undefined, stack = ""): boolean =>
  !person?.hideOthers || coversStack({ stacks: person.stacks ?? [] }, stack);

/** Stands for a client without a known account: it sees no app, and changes nothing. */
export function nobody(name: string): Person {
  return { id: "", name, role: "viewer", stacks: [], hideOthers: true };
}

/** How a client proves who it is: the name in its certificate, or the hash of its token. */
export type Proof = { readonly name: string } | { readonly token: string };

/** The account that a {@link Proof} belongs to. */
export interface FoundPerson {
  readonly person: Person;
  readonly disabled: boolean;
  /** Set for a certificate that needs an account and has none. It counts as disabled. */
  readonly isMissing?: true;
  /**
   * Id of the token that the client presented. Set only if the store does not yet record that the
   * token was used today.
   */
  readonly unrecorded?: string;
  /** Name of the token that the client presented. */
  readonly token?: string;
}

/**
 * Returns `person`, or throws if the request was authenticated with a token. A token must not be
 * able to create a login that outlives the token.
 * @throws FleetError forbidden
 */
export function ownLogin(person: Person, what: string): Person {
  if (!person.byToken) return person;
  throw new FleetError("forbidden", `a token cannot ${what}: log in as ${person.name}`);
}
