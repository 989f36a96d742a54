/**
 * The words for an app's status, which `fleet status`, `fleet doctor` and the dashboard share. The
 * dashboard loads this file, so it imports no schema.
 */
import { limitText, namesText, spanText, STATE_WORDS } from "@/src/model/app_words.ts";
import type { Tone } from "@/src/model/app_verdict.ts";
import { stretchText } from "@/src/model/data/copy_stretch.ts";
import { obstacleWords, preparingText } from "@/src/model/stacks/standby_words.ts";
import {
  type AppBackup,
  type AppStatus,
  type ClusterStatus,
  type CrowdedService,
  type Loss,
  MAX_NAMED_MACHINES,
  type Obstacle,
  type Outlook,
} from "./app_status.model.ts";

export type { Tone };

export interface Words {
  readonly tone: Tone;
  readonly text: string;
}

export const agoText = (time: string, nowMs: number): string =>
  `${spanText(Math.max(0, nowMs - Date.parse(time)), Math.round)} ago`;

/** The last backup, short enough for a column: `9 h ago`, `never`. */
export function backupWords(backup: AppBackup, nowMs: number): Words {
  if (!("At" in backup)) {
    if (backup.Kind === "none") return { tone: "bad", text: "never" };
    return { tone: "idle", text: backup.Kind === "no-data" ? "no data" : "left out" };
  }
  const ago = agoText(backup.At, nowMs);
  if (backup.Kind === "damaged") return { tone: "bad", text: "damaged" };
  if (backup.Kind === "partial") return { tone: "busy", text: `partly, ${ago}` };
  if (backup.HasFailedSince) return { tone: "busy", text: `${ago}, fails` };
  return { tone: "ok", text: ago };
}

/** What a person has left if the machine's disk is gone too. Undefined for an app without data. */
function backupClause(backup: AppBackup, nowMs: number): string | undefined {
  if (!("At" in backup)) return backup.Kind === "no-data" ? undefined : "no backup";
  if (backup.Kind === "damaged") return "the last backup is damaged";
  const ago = agoText(backup.At, nowMs);
  return backup.Kind === "partial" ? `some data has no backup` : `last backup ${ago}`;
}

/** Continues "if h1 dies:", as in `runs on h2 after 90 s, loses up to 90 s`. */
export function outlookWords(app: AppStatus, outlook: Outlook, nowMs: number): Words {
  const withBackup = (text: string) =>
    [text, backupClause(app.Backup, nowMs)].filter(Boolean).join("; ");
  switch (outlook.Kind) {
    case "keeps-running":
      return { tone: "ok", text: `keeps running on ${machinesText(outlook.On, ", ")}` };
    case "moves": {
      const machine = machinesText(outlook.To, " or ");
      const text = `runs on ${machine} after ${limitText(outlook.AfterMs)}`;
      return withCondition({ tone: "ok", text }, outlook.IfPulled);
    }
    case "fails-over": {
      const start = `runs on ${outlook.To.join(" and ")} after ${limitText(outlook.AfterMs)}`;
      const tone = outlook.Loss.IsGrowing ? "busy" : "ok";
      return withCondition({ tone, text: `${start}, ${lossText(outlook.Loss)}` }, outlook.IfPulled);
    }
    case "needs-person": {
      const wait = `stays down until you type "${outlook.Command}"`;
      const start = `then runs on ${machinesText(outlook.To, outlook.Loss ? ", " : " or ")}`;
      const loss = outlook.Loss ? `, ${lossText(outlook.Loss)}` : "";
      return { tone: "busy", text: `${wait}; ${start}${loss}` };
    }
    case "starts-empty": {
      const machine = machinesText(outlook.To, " or ");
      return { tone: "bad", text: withBackup(`starts on ${machine} without its data`) };
    }
    case "stays-down": {
      const why = obstacleText(outlook.Obstacle, outlook.Machine);
      const text = withBackup(why ? `stays down, because ${why}` : "stays down");
      return { tone: app.HasUnprotectedData ? "bad" : "busy", text };
    }
  }
}

function withCondition(words: Words, image: string | undefined): Words {
  if (image === undefined) return words;
  return { tone: "busy", text: `${words.text}, but only if that machine has or can pull ${image}` };
}

function machinesText(names: readonly string[], separator: ", " | " or "): string {
  if (names.length < MAX_NAMED_MACHINES) return names.join(separator);
  return separator === ", " ? "other machines" : "another machine";
}

function lossText({ UpToMs, IsGrowing }: Loss): string {
  if (UpToMs === 0) return "loses nothing";
  const limit = limitText(UpToMs);
  return IsGrowing ? `loses ${limit} or more: its copy is late` : `loses up to ${limit}`;
}

/** Why the app would lose more than its interval lets expect, and what helps; else undefined. */
export function stretchWords({ IfMachineDies }: AppStatus): Words | undefined {
  const [stretch] = IfMachineDies.flatMap((fate) => "Loss" in fate ? fate.Loss?.Stretch ?? [] : []);
  return stretch && { tone: "busy", text: stretchText(stretch) };
}

/** Undefined for the ordinary cases, and where `standbyWords` explains more. */
function obstacleText(obstacle: Obstacle, machine: string): string | undefined {
  switch (obstacle.Kind) {
    case "only-machine":
    case "no-copy":
    case "standby-not-ready":
      return undefined;
    case "only-manager":
      return "nothing can move without the only manager";
    case "no-majority":
      return "nothing can move without a majority of managers";
    case "no-active-machine":
      return "no suitable machine is active";
    case "copy-not-ready":
      return "no other machine has a whole copy now";
    case "updating":
      return `its safe update would wait for ${machine}`;
    case "no-fit":
      return obstacle.Reason;
    case "only-image":
      return `only ${machine} has the image of ${obstacle.Service}`;
    case "only-folder":
      return `only ${machine} has ${obstacle.Folder}`;
    case "never-replaced":
      return `${obstacle.Service} is never started elsewhere`;
  }
}

/** What a standby still lacks. Undefined if it is off or ready, which the outlook shows. */
export function standbyWords({ Name, Standby }: AppStatus): Words | undefined {
  if (Standby.State === "preparing") return { tone: "busy", text: preparingText(Name, Standby) };
  if (Standby.State !== "prevented") return undefined;
  const { Sentence, WayOut } = obstacleWords(Name, Standby.Reasons[0]!);
  return { tone: "bad", text: `its standby is not ready: ${Sentence}; ${WayOut}` };
}

/** The outlooks without the obvious one: that an app stays down with the cluster's only machine. */
export const tellingOutlooks = ({ IfMachineDies }: AppStatus): Outlook[] =>
  IfMachineDies.filter((outlook) =>
    outlook.Kind !== "stays-down" || outlook.Obstacle.Kind !== "only-machine"
  );

export const crowdedText = ({ Service, Replicas, Machine }: CrowdedService): string =>
  `all ${Replicas} replicas of ${Service} run on ${Machine}`;

/** How many apps need no person if a machine dies. Undefined if that is no question. */
export function survivorsText(
  { Apps, Machines }: Pick<ClusterStatus, "Apps" | "Machines">,
): string | undefined {
  const running = Apps.filter(({ IfMachineDies }) => IfMachineDies.length > 0);
  if (Machines.length < 2 || running.length === 0) return undefined;
  const stranded = running
    .filter(({ IfMachineDies: [worst] }) =>
      !["keeps-running", "moves", "fails-over"].includes(worst!.Kind)
    ).map(({ Name }) => Name);
  const count = `${running.length - stranded.length} of ${running.length}`;
  const others = stranded.length > 0 ? `; not ${namesText(stranded)}: see fleet status` : "";
  return `${count} apps would outlive their machine by themselves${others}`;
}

/** A command that would make some apps safer. */
export interface Advice {
  readonly aim: string;
  readonly command: string;
}

export function adviceOf({ Apps, Machines }: Pick<ClusterStatus, "Apps" | "Machines">): Advice[] {
  const advice: Advice[] = [];
  if (
    Apps.some(({ State, Problems, Next }) =>
      !Next && (Problems || STATE_WORDS[State].tone === "bad")
    )
  ) {
    advice.push({ aim: "To see what helps", command: "fleet doctor" });
  }
  const isReady = (name: string) =>
    Machines.some(({ Name, State }) => Name === name && State === "ready");
  const waitsForPerson = ({ Home }: AppStatus) =>
    Home?.Kind === "away" && Home.Return === "after-failover" && isReady(Home.Machine);
  if (Apps.some(waitsForPerson)) {
    advice.push({ aim: "To bring all apps home", command: "fleet stack home" });
  }
  const unsaved = Apps.find(({ Backup }) => Backup.Kind === "none" || Backup.Kind === "partial");
  if (unsaved) {
    advice.push({ aim: "To back up data", command: backupCommand(unsaved.Kind, unsaved.Name) });
  }
  const workers = Machines.filter(({ IsManager, State }) => !IsManager && State !== "down")
    .slice(0, 2);
  if (workers.length > 0 && Apps.some((app) => staysDownFor(app, "only-manager"))) {
    const command = `fleet promote ${workers.map(({ Name }) => Name).join(" ")}`;
    advice.push({ aim: "To outlive the only manager", command });
  }
  const uncopied = Apps.find((app) =>
    app.Kind === "stack" && !app.Clone && staysDownFor(app, "no-copy")
  );
  if (uncopied) {
    const command = `fleet stack standby ${uncopied.Name}`;
    advice.push({ aim: "To keep an app ready on another machine", command });
  }
  const crowded = Apps.flatMap(({ Crowded }) => Crowded).find(({ CanSpread }) => CanSpread);
  if (crowded) {
    const command = `fleet service rebalance ${crowded.Service}`;
    advice.push({ aim: "To spread replicas", command });
  }
  return advice;
}

export const backupCommand = (kind: AppStatus["Kind"], app: string): string =>
  kind === "stack" ? `fleet stack backup ${app}` : "fleet volume backup VOLUME";

const staysDownFor = ({ IfMachineDies }: AppStatus, obstacle: Obstacle["Kind"]): boolean =>
  IfMachineDies.some((outlook) =>
    outlook.Kind === "stays-down" && outlook.Obstacle.Kind === obstacle
  );
