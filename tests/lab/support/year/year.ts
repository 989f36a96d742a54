/**
 * A home lab's year: one event in each month. The seed chooses the events, their machines, and when
 * the owner brings an app home, but not the timing.
 */
import assert from "node:assert/strict";
import { type Random, SeededRandom } from "@/src/base/random.ts";
import { chance, pick, shuffled } from "../databases/step.ts";
import { APPS, folderOf, HOMES } from "./apps.ts";
import { type EventKind, EVENTS } from "./events.ts";
import { type HomeLab, withHomeLab } from "./home_lab.ts";

export interface YearOptions {
  readonly seed: number;
  readonly months: number;
  /** Default: all kinds. */
  readonly only?: readonly EventKind[];
  readonly log: (line: string) => void;
}

export interface YearTotals {
  readonly confirmed: number;
  /** Orders that power cuts and splits have lost, within what `fleet status` had said. */
  readonly lost: number;
}

/** Events strike at any time between two copies. */
const OLDEST_COPY_MS = 58_000;
/** The longest that the owner waits for a return to a home that has often been lost. */
const LONGEST_WAIT_MINUTES = 15;
/** That wait, and time for the move. */
const LAST_RETURN_MS = (LONGEST_WAIT_MINUTES + 5) * 60_000;

/** Every kind has its turn before any has the next. */
function eventsOfYear(random: Random, { months, only }: YearOptions): EventKind[] {
  const kinds = only ?? Object.keys(EVENTS) as EventKind[];
  const rounds = Math.ceil(months / kinds.length);
  return Array.from({ length: rounds }, () => shuffled(random, kinds)).flat().slice(0, months);
}

/** The first time, each kind of event strikes the shop's machine, and later any machine. */
async function machineFor(lab: HomeLab, random: Random, isFirst: boolean): Promise<string> {
  const any = pick(random, lab.server.hosts).name;
  return isFirst ? (await lab.app("shop")).Machines[0]! : any;
}

/** After a failover, types the command that `fleet status` names for the return. */
async function bringShopHome(lab: HomeLab): Promise<void> {
  const { Home } = await lab.app("shop");
  if (Home?.Kind !== "away") return;
  // After a last copy the shop returns by itself, but to a home with many losses only in an hour.
  const [, minutes = 0] = /returns by itself in (\d+) min/.exec(Home.ReturnText) ?? [];
  if (Number(minutes) > LONGEST_WAIT_MINUTES) await lab.type(`fleet stack move shop ${HOMES.shop}`);
  if (Home.Return !== "after-failover") return;
  const [command] = /fleet stack move .*/.exec(Home.ReturnText) ?? [];
  assert(command, `status names no command: ${Home.ReturnText}`);
  await lab.type(command);
}

async function checkAllAtHome(lab: HomeLab): Promise<void> {
  await lab.until("every app is at home", async () => {
    const { Apps } = await lab.status();
    return APPS.every((app) => {
      const { Home, Machines, State } = Apps.find(({ Name }) => Name === app)!;
      return Home?.Kind === "at-home" && Machines.join() === HOMES[app] && State === "running";
    });
  }, LAST_RETURN_MS);
  await lab.untilAppsRun();
  await lab.server.host(HOMES.site).write(`${folderOf("site")}/html/index.html`, "edited\n");
  assert.equal(await lab.customer.readSite(), "edited\n");
  await lab.server.host(HOMES.shop).sh(`test -s ${folderOf("shop")}/data/db/postmaster.pid`);
}

/** @throws at the first order that is lost unannounced, a second writer, or an app that stays down */
export async function liveThroughYear(name: string, options: YearOptions): Promise<YearTotals> {
  const random = new SeededRandom(options.seed);
  const totals = { confirmed: 0, lost: 0 };
  await withHomeLab(name, options.log, async (lab) => {
    lab.log(`seed ${options.seed}`);
    await lab.type("fleet stack standby --all");
    const events = eventsOfYear(random, options);
    for (const [month, kind] of events.entries()) {
      await lab.untilProtected();
      await lab.untilCopyHasAge(Math.round(random.float() * OLDEST_COPY_MS));
      const machine = await machineFor(lab, random, events.indexOf(kind) === month);
      lab.log(`month ${month + 1}: ${kind} of ${machine}`);
      const startMs = Date.now();
      const losses = await EVENTS[kind](lab, lab.server.host(machine));
      await lab.untilAppsRun();
      const lost = await lab.checkBooks(losses);
      const outageS = Math.round(lab.customer.longestGapMs(startMs) / 1000);
      lab.log(`month ${month + 1}: no order for ${outageS} s, ${lost} orders lost`);
      totals.lost += lost;
      const { gateway } = lab.server.lab.lab.layout;
      await lab.until("the proxy sees the customer", () => lab.customer.seenAs === gateway);
      if (chance(random, 0.5)) {
        await lab.untilProtected();
        await bringShopHome(lab);
      }
    }
    await lab.untilProtected();
    await bringShopHome(lab);
    await checkAllAtHome(lab);
    await lab.checkBooks();
    await lab.type("fleet status");
    totals.confirmed = lab.customer.ledger.acknowledged;
  });
  return totals;
}
