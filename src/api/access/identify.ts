import { FleetError, kindOf } from "../../base/errors.ts";
import type { Backend } from "../backend.ts";
import type { FoundPerson, Person } from "../../model/access/person.ts";
import type { StoredFeature } from "../../model/objects.ts";

/** A client of the API: its name in the audit log, and its account if it has one. */
export interface Client {
  readonly actor: string;
  readonly person?: Person;
}

/** Prefix of every token, so that people and secret scanners can recognise tokens. */
export const TOKEN_PREFIX = "fleet_";

/**
 * The token in an `Authorization` header; undefined without a token. Other kinds of credentials in
 * the header are ignored, because a proxy may have added them.
 */
export function tokenIn(header: string | null | undefined): string | undefined {
  return /^bearer +(fleet_\S*)$/i.exec(header?.trim() ?? "")?.[1];
}

/** @throws FleetError unauthorized (unknown or expired token), forbidden (disabled account) */
export async function clientOfToken(backend: Backend, token: string): Promise<Client> {
  const found = await backend.findPerson({ token: await hashOfToken(token) });
  if (!found) {
    throw new FleetError(
      "unauthorized",
      "this token is unknown or has expired: make a new one with fleet user token create",
    );
  }
  recordUse(backend, found);
  const { actor, person } = clientOf(found, `token ${found.token}`);
  return { actor, person: { ...person, byToken: true } };
}

/**
 * Identifies a client by the name in its certificate. Until the cluster's first account, every
 * certificate has all rights, as with Docker: the cluster's owner has chosen to trust its CA.
 * @throws FleetError forbidden for a missing or disabled account, unavailable when no manager answers
 */
export async function clientOfCertificate(backend: Backend, name: string): Promise<Client> {
  const found = await backend.findPerson({ name });
  if (!found) return { actor: `certificate ${name || "without a name"}` };
  if (found.isMissing) throw new FleetError("forbidden", missingAccount(name));
  return clientOf(found, "certificate");
}

function missingAccount(name: string): string {
  if (name === "") return "this certificate has no common name: use one that names your account";
  const quoted = JSON.stringify(name);
  return `the certificate of ${quoted} has no account, and so no rights: an administrator adds one of that name with fleet user add`;
}

/**
 * Identifies a client again, and returns true if it still has the same rights as `before`. Also
 * returns true if no manager answers.
 */
export async function isStanding(
  again: () => Promise<Client>,
  before: Person | undefined,
): Promise<boolean> {
  try {
    const { person: now } = await again();
    return now?.id === before?.id && now?.role === before?.role &&
      now?.stacks?.join() === before?.stacks?.join() && now?.hideOthers === before?.hideOthers &&
      now?.keptFromHosts === before?.keptFromHosts;
  } catch (error) {
    return kindOf(error) === "unavailable";
  }
}

function clientOf({ person, disabled }: FoundPerson, way: string): Required<Client> {
  if (disabled) throw new FleetError("forbidden", `the account ${person.name} is disabled`);
  return { actor: `${person.name} (${way})`, person };
}

/** What the feature that keeps the tokens adds to the API. */
export interface TokenFeature extends StoredFeature {
  recordTokenUse?(backend: Backend, use: { id: string; token: string }): Promise<unknown>;
}

/** Records that a token was used, at most once a day per token. Failures are ignored. */
function recordUse(backend: Backend, { person, unrecorded }: FoundPerson): void {
  if (unrecorded === undefined) return;
  const use = { id: person.id, token: unrecorded };
  void backend.read((view): readonly TokenFeature[] => view.features)
    .then(({ value }) => Promise.all(value.map((one) => one.recordTokenUse?.(backend, use))))
    .catch(() => {});
}

export async function hashOfToken(token: string): Promise<string> {
  const hash = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(token));
  return new Uint8Array(hash).toHex();
}
