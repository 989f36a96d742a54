/**
 * Runs PostgreSQL and SQLite under random commands and faults, and checks after each step that they
 * have every acknowledged row. The seed decides the steps, but not their timing.
 */
import { setTimeout as pause } from "node:timers/promises";
import { engineFolder, fetchEngine } from "@/scripts/fetch_engine.ts";
import { messageOf } from "@/src/base/errors.ts";
import { SeededRandom } from "@/src/base/random.ts";
import { withFleetLab } from "../fleet_lab.ts";
import { followDoctor } from "./advice.ts";
import { APP_STEPS } from "./app_steps.ts";
import { COMMANDS } from "./commands.ts";
import { FAULTS } from "./faults.ts";
import { checkRows, mendNodes } from "./settle.ts";
import { Site } from "./site.ts";
import { type Database, DATABASES } from "./stack.ts";
import { chance, pick, shuffled, type Step, type Turn } from "./step.ts";
import { VOLUME_COMMANDS } from "./volume_commands.ts";

const STEPS: Readonly<Record<string, Step>> = {
  ...COMMANDS,
  ...VOLUME_COMMANDS,
  ...APP_STEPS,
  ...FAULTS,
};
const HOSTS = 4;
/** The share of the steps that can overlap with the next one, and do. */
const OVERLAPS = 0.7;
const MAX_HEAD_START_MS = 2_000;

export interface Options {
  readonly seed: number;
  readonly steps: number;
  /** The kinds of step, such as `move`, or `move:shop_db` for one service. Default: all. */
  readonly only?: readonly string[];
  readonly log: (line: string) => void;
}

interface Planned {
  readonly number: number;
  readonly kind: string;
  readonly database: Database;
  readonly seed: number;
}

const canAim = ({ aim = "shop" }: Step, { stack, service }: Database): boolean =>
  ["any", stack, service].includes(aim);

/** Groups of steps that run at the same time. Every kind has its turn before any has the next. */
function plan({ seed, steps, only }: Options): Planned[][] {
  const random = new SeededRandom(seed);
  const all = only ??
    Object.entries(STEPS).flatMap(([kind, { weight = 1 }]) => Array<string>(weight).fill(kind));
  const groups: Planned[][] = [];
  let deck: string[] = [];
  for (let number = 1; number <= steps; number++) {
    if (deck.length === 0) deck = shuffled(random, all);
    const [kind = "", service] = deck.pop()!.split(":");
    const database = pick(
      random,
      DATABASES.filter((each) =>
        each.service === (service ?? each.service) && STEPS[kind] && canAim(STEPS[kind], each)
      ),
    );
    if (!STEPS[kind] || !database) {
      throw new Error(`no such step: ${kind}; there are ${Object.keys(STEPS).join(", ")}`);
    }
    const step = { number, kind, database, seed: random.uint32() };
    const [before, second] = groups.at(-1) ?? [];
    const joins = before && !second && STEPS[before.kind]!.overlaps && STEPS[kind].overlaps &&
      !(before.kind in FAULTS && kind in FAULTS) && chance(random, OVERLAPS);
    // Steps get in each other's way only if they aim at the same data.
    const follows = joins && !service && canAim(STEPS[kind], before.database);
    if (joins) groups.at(-1)!.push(follows ? { ...step, database: before.database } : step);
    else groups.push([step]);
  }
  return groups;
}

function turnOf(site: Site, { database, seed }: Planned): Turn {
  const writers = site.writersOf(database);
  const random = new SeededRandom(seed);
  return { site, random, writers, service: database.service, home: writers.home };
}

async function runGroup(site: Site, group: readonly Planned[]): Promise<void> {
  const turns = group.map((step) => turnOf(site, step));
  site.isTurbulent = group.length > 1;
  const results = await Promise.allSettled(group.map(async ({ number, kind }, i) => {
    const turn = turns[i]!;
    if (i > 0) await pause(turn.random.float() * MAX_HEAD_START_MS);
    site.log(`${number}: ${kind}:${turn.service} on ${turn.home}${i > 0 ? ", meanwhile" : ""}`);
    await STEPS[kind]!.run(turn);
  }));
  for (const result of results) if (result.status === "rejected") throw result.reason;
  const isStruck = site.isStruck;
  await mendNodes(site);
  if (site.isTurbulent) {
    // A step that was cut short may have left a service stopped or removed.
    await site.until("the stack is deployed", async () => await site.deploy());
    if (site.hasBlog) await site.until("the blog is up", () => site.up());
    site.isTurbulent = false;
  }
  await checkRows(site);
  if (!isStruck && !group.some(({ kind }) => kind in FAULTS)) return;
  await followDoctor(turns[0]!);
  await mendNodes(site);
  await checkRows(site);
}

async function showState(site: Site): Promise<void> {
  const databases = site.writers.map(({ database }) => database);
  const services = databases.map(({ service }) => service).join(" ");
  const lines = ["node ls", `service ps --no-trunc ${services}`, "volume ls", "doctor --quiet"];
  site.isTurbulent = true;
  for (const line of lines) site.log((await site.try(`fleet ${line}`)).stdout);
  for (const { service, data } of databases) {
    for (const name of data) site.log(JSON.stringify(await site.volume(name)) ?? name);
    const { stdout, stderr } = await site.try(`fleet service logs --tail 8 ${service}`);
    site.log(stdout + stderr);
  }
}

export interface Totals {
  readonly acknowledged: number;
  /** Rows that a take-over or a restore has lost, as announced. */
  readonly excused: number;
  /** The kinds of command that were typed on the doctor's advice. */
  readonly advised: readonly string[];
}

/** @throws at the first lost row or broken rule, after it has logged the cluster's state */
export async function databaseChaos(name: string, options: Options): Promise<Totals> {
  const groups = plan(options);
  const log = (line: string) => options.log(`${new Date().toISOString().slice(11, 21)} ${line}`);
  log(`seed ${options.seed}, Docker Engine ${await fetchEngine("sid")}`);
  let site!: Site;
  await withFleetLab(name, HOSTS, async (lab) => {
    site = new Site(lab, log, groups.flat().some(({ database }) => database.stack === "blog"));
    try {
      await site.open();
      await checkRows(site);
      for (const group of groups) await runGroup(site, group);
    } catch (error) {
      log(`failed with seed ${options.seed}: ${messageOf(error)}`);
      await showState(site);
      throw error;
    } finally {
      await Promise.all(site.writers.map((writers) => writers.stop()));
    }
  }, { engines: [engineFolder("sid")] });
  const sum = (key: "acknowledged" | "excused") =>
    site.writers.reduce((total, { ledger }) => total + ledger[key], 0);
  return {
    acknowledged: sum("acknowledged"),
    excused: sum("excused"),
    advised: [...site.advised].sort(),
  };
}
