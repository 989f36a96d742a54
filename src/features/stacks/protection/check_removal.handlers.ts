/**
 * Refuses a `fleet down` that would lose protection, because a manager of 0.5.0 keeps no carryover.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { keepsCarryovers } from "./core/carryovers.ts";
import { exceedsFile, isProtected } from "./model/protection.ts";
import { earlierServices, type Reading } from "./earlier_file.handlers.ts";

/**
 * Checks the services `going` before `fleet down` removes them.
 * @throws FleetError unavailable if an older manager would forget protection that their files lack
 */
export async function checkProtectionLasts(
  reading: Reading,
  stack: string,
  going: readonly ServiceSpec[],
): Promise<void> {
  const atRisk = going.filter(isProtected);
  if (atRisk.length === 0) return;
  // If all managers know the table `carryover`, it keeps the protection of removed services.
  const { value: isRemembered } = await reading.own.read(keepsCarryovers, reading.signal);
  if (isRemembered) return;
  const written = await earlierServices(reading, stack, { from: "any-folder" });
  const lost = atRisk.find((spec) =>
    exceedsFile(spec, written.filter(({ Name }) => Name === spec.Name))
  );
  if (!lost) return;
  throw new FleetError(
    "unavailable",
    `${lost.Name} has a login or allowed addresses that its file lacks, and an older manager would forget them: deploy them with the file, or run fleet upgrade --all first`,
  );
}
