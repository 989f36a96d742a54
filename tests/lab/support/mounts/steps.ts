/** What happens to the apps. Each step begins and ends with all apps at home. */
import assert from "node:assert/strict";
import { pick } from "../../../sim/draw.ts";
import { until } from "../../../support/until.ts";
import { powerOn } from "../home_server/events.ts";
import type { HomeHost } from "../home_server/home_host.ts";
import { type App, canMove } from "./apps.ts";
import { type Household, pathOf } from "./household.ts";
import { type KindName, MOUNT_KINDS, SHARED } from "./kinds.ts";
import { kindOfKey, rewound } from "./oracle.ts";

export type Step = (household: Household) => Promise<void>;

const PATIENCE_MS = 120_000;

/** The kind's folders and files on the project's machine. */
const hostPathsOf = (app: App, kind: KindName): string[] =>
  MOUNT_KINDS[kind].mounts.flatMap(({ source = "" }) =>
    source.includes("/") ? [pathOf(app, source)] : []
  );

/** The shop drops a mount, whose files are then the host's, and gets the mount that it lacked. */
const changeMounts: Step = async (household) => {
  const { home, random } = household;
  const shop = household.apps[0]!;
  const [added] = shop.unmounted as [KindName];
  const dropped = pick(random, shop.kinds);
  household.log(`shop drops ${dropped}, and mounts ${added}`);
  shop.kinds = [...shop.kinds.filter((kind) => kind !== dropped), added];
  shop.unmounted = [dropped];
  household.release(home, hostPathsOf(shop, added));
  // As under Compose, an anonymous volume ends with its mount.
  if (dropped === "anonymous") {
    household.expected = new Map(
      [...household.expected].filter(([key]) => kindOfKey(key) !== dropped),
    );
  }
  await household.deploy(shop);
  await household.check("a change of the mounts");
  await household.guard(home, hostPathsOf(shop, dropped));
};

/** fleet cannot hold a shared folder still, so the owner saves it by other means. */
async function backUp(household: Household, app: App): Promise<void> {
  const exclusion = app.kinds.includes("shared") ? `--exclude ${SHARED} ` : "";
  await household.type(`fleet stack backup ${exclusion}${app.name}`);
}

/** Each app goes back to its backup, while the others keep their newer files. */
const restore: Step = async (household) => {
  const { apps } = household;
  for (const app of apps) await backUp(household, app);
  await household.check("the backups");
  const saved = household.expected;
  await household.edit(apps, { byOwner: false });
  for (const app of apps) {
    await household.type(`fleet stack restore --yes ${app.name}`);
    household.expected = rewound(household.expected, saved, app);
    await household.check(`the restore of ${app.name}`);
  }
  await mountInPlace(household, apps);
};

/** After a restore or a return, containers can have copies of the project's files until `up`. */
async function mountInPlace(household: Household, apps: readonly App[]): Promise<void> {
  for (const app of apps) await household.type("fleet up --yes", app.folder);
  await household.check("fleet up");
}

async function checkRunsOn(
  household: Household,
  app: App,
  isRight: (host: HomeHost) => boolean,
): Promise<void> {
  for (const [name, { host }] of await household.containers([app])) {
    if (name.startsWith(`${app.name}/`)) assert(isRight(host), `${name} runs on ${host.name}`);
  }
}

async function moveTo(household: Household, app: App, target: HomeHost): Promise<void> {
  await household.type(`fleet stack move ${app.name} ${target.name}`);
  await household.check(`the move of ${app.name} to ${target.name}`);
  await checkRunsOn(household, app, (host) => host === target);
}

/** The apps write on the machines where they are, and return with these writes. */
async function writeAndReturn(household: Household, apps: readonly App[]): Promise<void> {
  await household.edit(apps, { byOwner: false });
  for (const app of apps) await moveTo(household, app, household.home);
  await mountInPlace(household, apps);
}

const move: Step = async (household) => {
  const apps = household.apps.filter(canMove);
  const others = household.running.filter((host) => host !== household.home);
  for (const app of apps) await moveTo(household, app, pick(household.random, others));
  await writeAndReturn(household, apps);
};

async function untilCopied({ server, home }: Household, app: App, sinceMs: number): Promise<void> {
  const path = `/fleet/stacks/${app.name}/standby`;
  const isCopied = async () =>
    Date.parse((await server.lab.get<{ CopiedAt: string }>(home.name, path)).CopiedAt) > sinceMs;
  await until(`the standby of ${app.name} has the edits`, isCopied, PATIENCE_MS, 1_000);
}

/** The home machine loses its power after a copy, and comes back after the failover. */
const failover: Step = async (household) => {
  const { home, running } = household;
  const apps = household.apps.filter(canMove);
  const names = apps.map(({ name }) => name).join(" ");
  for (const { name } of apps) {
    await household.type(`fleet stack standby --every 10s --failover 0 ${name}`);
  }
  await household.edit(apps, { byOwner: true });
  const editedMs = Date.now();
  for (const app of apps) await untilCopied(household, app, editedMs);
  await home.labHost.crash();
  household.running = running.filter((host) => host !== home);
  const isPossible = async () =>
    Boolean(await household.running[0]!.sh(`fleet stack failover --dry-run ${names}`));
  await until("the machine counts as lost", isPossible, PATIENCE_MS, 2_000);
  await household.type(`fleet stack failover --yes ${names}`);
  await household.check("the failover", apps);
  await powerOn(home);
  household.running = running;
  await household.check("the return of the lost machine");
  await writeAndReturn(household, apps);
  for (const { name } of apps) await household.type(`fleet stack standby --off ${name}`);
  await household.check("the end of the standbys");
};

export const STEPS = { mounts: changeMounts, restore, move, failover } satisfies Record<
  string,
  Step
>;
export type StepName = keyof typeof STEPS;

/** All three machines are lost after a backup. No step can follow. */
export const recover: Step = async (household) => {
  for (const app of household.apps) await backUp(household, app);
  for (const host of household.running) await host.labHost.crash();
  household.home = household.spare;
  household.running = [household.spare];
  await household.type(`fleet restore --yes ${household.repository}`);
  await household.check("the recovery");
  await mountInPlace(household, household.apps);
};
