/** How routes read the cluster when a person's rights depend on the result. */
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { View } from "@/src/model/view.ts";

/**
 * Returns what `read` finds in the store. A manager that cannot reach a majority of the managers
 * has only a stale state, in which a person may still have rights that were withdrawn. Only an
 * administrator, or a request without a person as on a manager's socket, gets such a result.
 * @throws FleetError unavailable
 */
export async function readAs<T>(
  { own, person }: RouteParts,
  read: (view: View) => T,
  signal: AbortSignal,
): Promise<T> {
  const { value, stale } = await own.read(read, signal);
  if (!stale || !person || person.role === "administrator") return value;
  throw new FleetError(
    "unavailable",
    `no majority of managers confirms what ${person.name} may change: try again, or use a manager's socket`,
  );
}
