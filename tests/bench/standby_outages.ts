/**
 * What an app's standby gives, with PostgreSQL behind nginx on three managers: the outage and the
 * loss of a power cut, a shutdown and a drain.
 */
import { type EventKind, EVENTS } from "../lab/support/year/events.ts";
import { type HomeLab, withHomeLab } from "../lab/support/year/home_lab.ts";
import { printTable } from "./figures.ts";

const POWER_CUTS = 3;
/** Each event comes at the worst time, shortly before the next copy. */
const COPY_AGE_MS = 57_000;

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

/** Strikes the shop's machine. @returns the table's row */
async function measure(lab: HomeLab, kind: EventKind): Promise<string[]> {
  await lab.until("no return is due", async () => {
    const { Home } = await lab.app("shop");
    return Home?.Kind !== "away" || Home.Return === "after-failover";
  });
  await lab.untilProtected();
  await lab.untilCopyHasAge(COPY_AGE_MS);
  const machine = (await lab.app("shop")).Machines[0]!;
  const startMs = Date.now();
  const losses = await EVENTS[kind](lab, lab.server.host(machine));
  await lab.untilAppsRun();
  const lost = await lab.checkBooks(losses);
  const before = lab.customer.confirmedMs.filter((ms) => ms <= (losses[0]?.toMs ?? 0));
  const lostMs = lost === 0 ? 0 : before.at(-1)! - before.at(-lost)!;
  return [kind, seconds(lab.customer.longestGapMs(startMs)), `${lost}`, seconds(lostMs)];
}

export async function run(): Promise<void> {
  const outages = [["event", "no order for", "orders lost", "of the last"]];
  await withHomeLab("bench-outages", console.error, async (lab) => {
    await lab.type("fleet stack standby --all");
    outages.push(await measure(lab, "drain"), await measure(lab, "long-shutdown"));
    for (let round = 0; round < POWER_CUTS; round++) outages.push(await measure(lab, "power-cut"));
  });
  printTable(outages);
}
