import { FleetError } from "../../base/errors.ts";
import type { ControlArgs, ControlMethod } from "../../core/control/methods.ts";
import type { Backend } from "../backend.ts";
import type { Person } from "../../model/access/person.ts";

/**
 * At most `MAX_NOTES` refusals are written to the audit log concurrently, and at most
 * `MAX_PER_PERSON` refusals are recorded per person within {@link WINDOW_MS}. Further refusals are
 * not recorded, because they would not help a reader of the log and would push out other entries.
 */
const MAX_NOTES = 16;
const MAX_PER_PERSON = 60;
const WINDOW_MS = 10 * 60_000;
/**
 * Maximum number of people whose refusals are counted. Beyond it, the oldest entries are removed.
 */
const MAX_PEOPLE = 1_000;

let notes = 0;
const people = new Map<string, { readonly sinceMs: number; count: number }>();
/**
 * Errors of refusals that have already been handled. When a change is refused, the same error also
 * fails the request that asked for the change. Without this set, the audit log would record the
 * refusal twice.
 */
const noted = new WeakSet<object>();

/**
 * Records in the audit log that a change was refused because the person lacks the rights. Does
 * nothing unless `error` is of kind `forbidden`.
 */
export function noteRefusedChange<M extends ControlMethod>(
  backend: Backend,
  person: Person,
  { method, args }: { readonly method: M; readonly args: ControlArgs<M> },
  error: unknown,
): void {
  const { id, spec } = args as { readonly id?: string; readonly spec?: { readonly Name?: string } };
  const about = {
    ...(id === undefined ? {} : { id }),
    ...(spec?.Name === undefined ? {} : { spec: { Name: spec.Name } }),
  };
  note(backend, person, { method, about }, error);
}

/**
 * Records that a person's request was refused for lack of rights. Read-only requests are not
 * recorded, because programs send them over and over.
 */
export function noteRefusedRequest(
  backend: Backend,
  person: Person,
  { method, path }: { readonly method: string; readonly path: string },
  error: unknown,
): void {
  if (method === "GET" || method === "HEAD") return;
  const [, stack] = /^\/fleet\/stacks\/([^/]+)\/(?:deploy|import)$/.exec(path) ?? [];
  const what = stack === undefined
    ? { method: "request.send", about: { spec: { Name: `${method} ${path}` } } } as const
    : { method: "stack.deploy", about: { spec: { Name: stack } } } as const;
  note(backend, person, what, error);
}

/**
 * Records a wrong password for the account `id`. An unknown name is not recorded, because people
 * also type passwords into that field. `where` completes the sentence.
 */
export function noteWrongPassword(backend: Backend, id: string | undefined, where: string): void {
  const refusal = id === undefined ? `an unknown name ${where}` : `a wrong password ${where}`;
  const about = id === undefined ? {} : { id };
  record(backend, `password ${id ?? ""}`, { method: "user.log-in", about, refusal });
}

function note(
  backend: Backend,
  person: Person,
  what: Omit<ControlArgs<"access.refuse">, "refusal">,
  error: unknown,
): void {
  if (!(error instanceof FleetError) || error.kind !== "forbidden" || isNoted(error)) return;
  noted.add(error);
  record(backend, person.id, { ...what, refusal: error.message });
}

/** Records a refusal, without delaying the answer. Refusals of one `key` share a limit. */
function record(backend: Backend, key: string, refused: ControlArgs<"access.refuse">): void {
  if (notes >= MAX_NOTES || !isOneOfFew(key)) return;
  notes++;
  void backend.call("access.refuse", refused).catch(() => {}).finally(() => notes--);
}

/**
 * True if `error` or one of its causes was already handled. Causes are checked too, because
 * `inManagersWords` rethrows an error as the cause of a new error.
 */
function isNoted(error: Error): boolean {
  return noted.has(error) || (error.cause instanceof Error && isNoted(error.cause));
}

function isOneOfFew(id: string): boolean {
  const nowMs = performance.now();
  const known = people.get(id);
  if (known && nowMs - known.sinceMs < WINDOW_MS) return ++known.count <= MAX_PER_PERSON;
  people.delete(id);
  people.set(id, { sinceMs: nowMs, count: 1 });
  for (const oldest of people.keys()) {
    if (people.size <= MAX_PEOPLE) break;
    people.delete(oldest);
  }
  return true;
}
