/** A power cut in the middle of a safe update. */
import assert from "node:assert/strict";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import type { Job, UpdateStatus } from "@/src/features/updates/job/model/update.ts";
import { until } from "../../support/until.ts";
import type { FleetLab } from "./fleet_lab.ts";
import { cutPower, powerOn } from "./power_cuts.ts";
import { LabRegistry } from "./registry.ts";
import type { UpdatedShop } from "./updated_shop.ts";

export type UpdateStep = Job["Step"] | "open";

const STEP_MS = 120_000;
const END_MS = 300_000;
/** Some steps are short. */
const POLL_MS = 10;

/**
 * Updates the shop to the version that was pushed last, cuts the power of `host` at the step `at`,
 * and returns how the update has ended. The host needs the disks of `addDisks`.
 */
export async function updateWithPowerCut(
  lab: FleetLab,
  shop: UpdatedShop,
  { host, at }: { readonly host: LabHost; readonly at: UpdateStep },
): Promise<NonNullable<UpdateStatus["Last"]>> {
  await shop.must("stack outdated --refresh shop");
  const { ID } = await lab.post<{ ID: string }>(shop.desk, "/fleet/stacks/shop/update", {});
  const isAtStep = async () => {
    const { Job, Last } = await shop.status() ?? {};
    if (at === "open") return Last?.ID === ID;
    assert.notEqual(Last?.ID, ID, `the update is over: ${JSON.stringify(Last)}`);
    return Job?.Step === at;
  };
  await until(`the step ${at}`, isAtStep, STEP_MS, POLL_MS);
  await cutPower(host);
  await powerOn(host);
  if (host.name === shop.desk) await LabRegistry.start(host);
  const hasEnded = async () => (await shop.status().catch(() => {}))?.Last?.ID === ID;
  await until("the end", hasEnded, END_MS).catch(async (error: unknown) => {
    for (const line of ["stack ps --no-trunc shop", "service logs --tail 10 shop_app"]) {
      const { stdout, stderr } = await shop.fleet(line);
      console.log(stdout + stderr);
    }
    throw error;
  });
  return (await shop.status())!.Last!;
}
