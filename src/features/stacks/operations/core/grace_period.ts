/**
 * Decides how long containers get to stop when a person stops, kills or restarts services. No
 * container is killed earlier than the person wants, and only administrators may shorten a
 * service's own grace period.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { Service } from "@/src/model/services/service.ts";
import { graceMs } from "./stop_progress.ts";
import { isStop, type Operation, type OperationRequest } from "../operation.model.ts";
import type { Person } from "@/src/model/access/person.ts";

const MAX_GRACE_SECONDS = 24 * 3_600;
const NOT_SHORTENED =
  "A container gets its whole stop_grace_period: only an administrator may shorten it";

/** A request for an operation of any kind, also of those that only fleet itself begins. */
export type Request = Omit<OperationRequest, "Kind"> & Pick<Operation, "Kind">;

type Grace = Pick<Operation, "GraceSeconds" | "Kills" | "Warnings">;

/** Without `GraceSeconds` in the result, each service keeps its own grace period. */
export function graceFor(
  person: Person | undefined,
  request: Request,
  services: readonly Service[],
): Grace {
  const Kills = request.Kills && request.Kind === "stop";
  const GraceSeconds = Kills ? 0 : request.GraceSeconds;
  const stopsContainers = isStop(request) || request.Kind === "restart";
  if (GraceSeconds === undefined || !stopsContainers) return { Warnings: [] };
  if (GraceSeconds > MAX_GRACE_SECONDS) {
    throw new FleetError(
      "invalid",
      `--timeout is too long: give at most ${MAX_GRACE_SECONDS} seconds`,
    );
  }

  const ownSeconds = services.map(({ Spec }) => Math.ceil(graceMs(Spec.TaskTemplate) / 1000));
  const shortens = Kills || ownSeconds.some((seconds) => seconds > GraceSeconds);
  if (shortens && person && person.role !== "administrator") {
    const Warnings = [NOT_SHORTENED];
    // One period applies to all services. If the request also lengthens some periods, all services
    // get the longest of their own periods, which shortens none.
    const alsoLengthens = ownSeconds.some((seconds) => seconds < GraceSeconds);
    return alsoLengthens ? { Warnings, GraceSeconds: Math.max(...ownSeconds) } : { Warnings };
  }
  return { GraceSeconds, Warnings: [], ...(Kills && { Kills }) };
}
