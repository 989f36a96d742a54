/**
 * What happens to a machine during a year. Each event ends with the machine back in the cluster,
 * and returns the times whose orders `fleet status` has allowed to be lost.
 */
import assert from "node:assert/strict";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import type { Loss } from "../databases/ledger.ts";
import { powerOn } from "../home_server/events.ts";
import type { HomeHost } from "../home_server/home_host.ts";
import { APPS, folderOf, HOMES } from "./apps.ts";
import type { HomeLab } from "./home_lab.ts";

type Event = (lab: HomeLab, host: HomeHost) => Promise<Loss[]>;

/** Brings the machine back once all apps run without it. */
async function whileAbsent(
  lab: HomeLab,
  host: HomeHost,
  { leave, comeBack }: Record<"leave" | "comeBack", () => Promise<unknown>>,
): Promise<void> {
  lab.absent = host.name;
  await leave();
  await lab.untilAppsRun();
  await lab.type("fleet status");
  await comeBack();
  lab.absent = undefined;
}

/** The time from which the shop's orders may be lost if the host dies now; undefined if none may. */
async function lossFromMs(lab: HomeLab, host: HomeHost): Promise<number | undefined> {
  const fate = (await lab.app("shop")).IfMachineDies.find(({ Machine }) => Machine === host.name);
  if (!fate) return undefined;
  assert(fate.Kind === "fails-over", `status expects: ${JSON.stringify(fate)}`);
  return Math.max(Date.parse(fate.Loss.CopyAt), Date.now() - fate.Loss.UpToMs);
}

async function reboot(_lab: HomeLab, host: HomeHost): Promise<Loss[]> {
  await host.labHost.shutDown();
  await powerOn(host);
  return [];
}

async function longShutdown(lab: HomeLab, host: HomeHost): Promise<Loss[]> {
  await whileAbsent(lab, host, {
    leave: () => host.labHost.shutDown(),
    comeBack: () => powerOn(host),
  });
  return [];
}

/** As on a patch day. The owner pulls the plug of the drained machine. */
async function drain(lab: HomeLab, host: HomeHost): Promise<Loss[]> {
  await lab.type(`fleet node drain --yes --wait ${host.name}`);
  assert.equal((await lab.app("shop")).State, "running", "the drain has ended too early");
  await whileAbsent(lab, host, {
    leave: () => host.labHost.crash(),
    comeBack: () => powerOn(host),
  });
  await lab.type(`fleet node update --availability active ${host.name}`);
  return [];
}

/** Cuts the power, and calls `comeBack` once the apps run without the machine. */
async function losePower(
  lab: HomeLab,
  host: HomeHost,
  comeBack: () => Promise<void>,
): Promise<Loss[]> {
  const fromMs = await lossFromMs(lab, host);
  let toMs = 0;
  const leave = async () => {
    await host.labHost.crash();
    toMs = Date.now();
  };
  await whileAbsent(lab, host, { leave, comeBack });
  return fromMs === undefined ? [] : [{ fromMs, toMs }];
}

/** The machine loses the two others, while the customer still reaches all three. */
async function split(lab: HomeLab, host: HomeHost): Promise<Loss[]> {
  const fromMs = await lossFromMs(lab, host);
  const onCables = (act: "cut" | "heal") => async () => {
    for (const { name } of lab.server.hosts) {
      if (name !== host.name) await lab.server.lab.lab[act](host.name, name);
    }
  };
  lab.absent = host.name;
  await onCables("cut")();
  await lab.until("the others run all apps", async () => {
    const { Apps, Machines } = await lab.status();
    const isDown = Machines.some(({ Name, State }) => Name === host.name && State === "down");
    return isDown &&
      Apps.every(({ State, Machines }) => State === "running" && !Machines.includes(host.name));
  });
  const toMs = Date.now();
  await onCables("heal")();
  lab.absent = undefined;
  return fromMs === undefined ? [] : [{ fromMs, toMs }];
}

/** A machine with empty disks takes the name of the dead one, and gets its project and its app. */
async function installAnew(lab: HomeLab, host: HomeHost): Promise<void> {
  await lab.type(`fleet machine rm --force --yes ${host.name}`);
  const { folder } = host.labHost.layout;
  const disks = ["docker", "fleet", "system", "data.disk"].map((name) => `${folder}/${name}`);
  await must(["rm", "-rf", "--one-file-system", ...disks]);
  await powerOn(host);
  const token = (await lab.desk.sh("fleet join-token -q manager")).trim();
  await host.sh(`fleet join --token ${token} ${lab.desk.address}`);
  const app = APPS.find((name) => HOMES[name] === host.name)!;
  await lab.type(`fleet stack checkout ${app} ${folderOf(app)}`, host);
  await lab.type(`fleet stack move ${app} ${host.name}`, host);
  await lab.type("fleet up --quiet", host, folderOf(app));
}

export const EVENTS = {
  reboot,
  drain,
  "long-shutdown": longShutdown,
  "power-cut": (lab, host) => losePower(lab, host, () => powerOn(host)),
  split,
  "new-machine": (lab, host) => losePower(lab, host, () => installAnew(lab, host)),
} as const satisfies Record<string, Event>;

export type EventKind = keyof typeof EVENTS;
