/**
 * Lays out the screen of `fleet status`: a line about the machines, a row for each app with its
 * notes below, and the commands that help. No line is wider than the screen.
 */
import type {
  AppStatus,
  ClusterStatus,
  MachineStatus,
} from "@/src/features/stacks/status/app_status.model.ts";
import {
  adviceOf,
  awayText,
  backupWords,
  crowdedText,
  outlookWords,
  readyStandbyText,
  standbyWords,
  stretchWords,
  takeoverText,
  tellingOutlooks,
  type Words,
} from "@/src/features/stacks/status/words.model.ts";
import { causeText, hasOutage, STATE_WORDS, stepText } from "@/src/model/app_words.ts";
import { stepWithoutQuorum } from "@/src/model/cluster/tolerance.ts";
import { outsideText } from "@/src/model/networks/outside_words.ts";
import { type Line, shortened, widthOf, wrappedAdvice } from "../render/lines.ts";
import { UPGRADE_COMMAND } from "@/src/model/upgrade/gate.ts";

export interface ScreenOptions {
  readonly width: number;
  /** Shows whole reasons, and the death of each of an app's machines. */
  readonly isDetailed: boolean;
}

const HEADERS = ["APP", "STATE", "MACHINE", "BACKUP"];
const MIN_NAME = 12;
const MAX_ADDRESS = 28;
const MAX_MACHINE = 20;
const MAX_REASON = 300;
const GAP = "  ";
const INDENT = "  ";
/** The line about the machines names them all if there are no more than this. */
const MAX_LISTED = 6;

/** The problems that an app's row and its other notes tell already. */
const TOLD_KINDS = ["standby", "app-away"];
const MAX_PROBLEMS = 2;

export function statusScreen(status: ClusterStatus, options: ScreenOptions): Line[] {
  const paragraph = (words: Words | string) => wrappedAdvice(words, options.width, "");
  const { JustTakenDown = [] } = status;
  const takenDown = JustTakenDown.length > 0 && !options.isDetailed
    ? [`Taken down: ${JustTakenDown.join(", ")}`]
    : [];
  const blocks = [
    [machinesWords(status.Machines), ...leaderWords(status), ...upgradeWords(status)].flatMap(
      paragraph,
    ),
    status.Apps.length > 0
      ? appLines(status, options)
      : paragraph('No app runs yet. Type "fleet up" in a folder with a compose file.'),
    [...takenDown, ...adviceLines(status)].flatMap(paragraph),
  ];
  return blocks.filter((block) => block.length > 0)
    .flatMap((block, index) => index === 0 ? block : [[], ...block]);
}

function machinesWords(machines: readonly MachineStatus[]): Words {
  const count = machines.length === 1 ? "1 machine" : `${machines.length} machines`;
  const unready = machines.filter(({ State }) => State !== "ready");
  const listed = (machines.length > MAX_LISTED ? unready : machines).slice(0, MAX_LISTED);
  const names = listed.map(({ Name, State }) => State === "ready" ? Name : `${Name} (${State})`);
  const isLost = unready.some(({ State }) => State === "down" || State === "silent");
  const tone = isLost ? "bad" : "idle";
  if (machines.length <= MAX_LISTED) return { tone, text: `${count}: ${names.join(", ")}` };
  const ready = `${count}, ${machines.length - unready.length} ready`;
  return { tone, text: names.length > 0 ? `${ready}; not ${names.join(", ")}` : ready };
}

function leaderWords({ HasLeader, IsSettling, Machines }: ClusterStatus): Words[] {
  if (HasLeader && IsSettling) {
    return [{
      tone: "busy",
      text: "A new leader waits for the machines: ask again in a few seconds.",
    }];
  }
  if (HasLeader) return [];
  const step = stepWithoutQuorum(Machines.filter(({ IsManager }) => IsManager).length);
  const text = "The cluster has no leader, so nothing can move, and this is the last known " +
    `state. ${stepText(step)}`;
  return [{ tone: "bad", text }];
}

function upgradeWords({ UnfinishedUpgrade }: ClusterStatus): Words[] {
  if (UnfinishedUpgrade === undefined) return [];
  return [{ tone: "bad", text: `${UnfinishedUpgrade}. To finish the upgrade: ${UPGRADE_COMMAND}` }];
}

function adviceLines(status: ClusterStatus): string[] {
  if (!status.HasLeader) return [];
  return adviceOf(status).map(({ aim, command }) => `${aim}: ${command}`);
}

function appLines(status: ClusterStatus, options: ScreenOptions): Line[] {
  const nowMs = Date.parse(status.At);
  const rows = status.Apps.map((app) => cellsAfterName(app, nowMs));
  const otherWidths = columnWidths([HEADERS.slice(1), ...rows]);
  const nameWidth = nameColumnWidth(status.Apps, options.width - widthWithGaps(otherWidths));
  const widths = [nameWidth, ...otherWidths];
  const addressRoom = options.width - widthWithGaps(widths);
  const rowOf = (cells: Line, last: string | undefined): Line => {
    const padded = cells.flatMap((cell, column) => [
      cell,
      " ".repeat(widths[column]! - widthOf(cell)) + GAP,
    ]);
    return last === undefined ? padded.slice(0, -1) : [...padded, last];
  };
  const ifFits = (text: string | undefined) =>
    text !== undefined && widthOf(text) <= addressRoom ? text : undefined;
  const lines = status.Apps.flatMap((app, index) => {
    const inRow = ifFits(app.Address);
    const below = app.Address === undefined || inRow ? [] : [app.Address];
    const notes = [...below, ...notesOf(app, status, options)];
    const name = { tone: "strong", text: shortened(app.Name, options.width) } as const;
    const hasOwnLine = widthOf(name) > nameWidth;
    return [
      ...hasOwnLine ? [[name]] : [],
      rowOf([hasOwnLine ? "" : name, ...rows[index]!], inRow),
      ...notes.flatMap((note) => wrappedAdvice(note, options.width, INDENT)),
    ];
  });
  return [rowOf(HEADERS, ifFits("ADDRESS")), ...lines];
}

const cellsAfterName = (app: AppStatus, nowMs: number): Line => [
  { tone: STATE_WORDS[app.State].tone, text: app.State.replace("-", " ") },
  machineCell(app),
  backupWords(app.Backup, nowMs),
];

/**
 * A longer name gets a line of its own, as in `df`, so that it costs no other row its address.
 * @param room the width that names and addresses share
 */
function nameColumnWidth(apps: readonly AppStatus[], room: number): number {
  const widestUpTo = (limit: number, texts: readonly string[]) =>
    texts.map(widthOf).reduce(
      (widest, width) => width > limit ? widest : Math.max(widest, width),
      0,
    );
  const address = widestUpTo(MAX_ADDRESS, apps.flatMap(({ Address }) => Address ?? []));
  const limit = Math.max(MIN_NAME, room - address - GAP.length);
  return widestUpTo(limit, [HEADERS[0]!, ...apps.map(({ Name }) => Name)]);
}

const columnWidths = (rows: readonly Line[]): number[] =>
  rows[0]!.map((_, column) =>
    rows.reduce((widest, row) => Math.max(widest, widthOf(row[column]!)), 0)
  );

const widthWithGaps = (widths: readonly number[]): number =>
  widths.reduce((sum, width) => sum + width + GAP.length, 0);

function machineCell({ Machines, Home }: AppStatus): Words | string {
  const [first = "-", ...others] = Machines;
  if (others.length > 0) {
    const names = Machines.join(", ");
    return widthOf(names) <= MAX_MACHINE ? names : `${Machines.length} machines`;
  }
  const marked = (mark: string) => `${shortened(first, MAX_MACHINE - mark.length)}${mark}`;
  if (Home?.Machine === first) return marked(" (home)");
  const isAway = Home !== undefined && Machines.length > 0;
  return isAway ? { tone: "busy", text: marked(" (away)") } : marked("");
}

/** What has happened to the app, and the command that helps. */
function verdictNotes(app: AppStatus, status: ClusterStatus, isDetailed: boolean): Words[] {
  // The line about the leader has the cause and the command for all apps.
  if (!status.HasLeader && app.State === "unknown") return [];
  const takeover = status.HasLeader ? takeoverText(app, status.Machines) : undefined;
  if (takeover && !isDetailed) return [{ tone: "busy", text: takeover }];
  const tone = STATE_WORDS[app.State].tone === "bad" ? "bad" : "busy";
  const causes = causesOf(app, isDetailed).map((text): Words => ({ tone, text }));
  const canAct = status.HasLeader || app.Problems?.[0]?.Kind === "quorum-lost";
  const step = takeover ?? (canAct && app.Next && stepText(app.Next));
  // `fleet status APP` is the step of a failover, whose lines are on this screen already.
  const isShown = !takeover && app.Next?.Command === `fleet status ${app.Name}`;
  return step && !isShown ? [...causes, { tone: "busy", text: step }] : causes;
}

function causesOf(app: AppStatus, isDetailed: boolean): string[] {
  const { Trouble, Problems = [] } = app;
  const problems = Problems.filter(({ Kind }) => !TOLD_KINDS.includes(Kind));
  const isTrouble = ({ Subject }: { Subject: string }) => Subject === Trouble?.Service;
  const reason = problems.find(isTrouble)?.Cause ?? Trouble?.Reason;
  const causes = [
    ...Trouble ? [`${Trouble.Service}: ${reason}`] : [],
    ...problems.filter((problem) => !isTrouble(problem))
      .map(({ Subject, Cause }) =>
        Subject === `stack ${app.Name}` ? Cause : causeText(Subject, Cause)
      ),
  ];
  if (causes.length === 0 && app.State === "unreachable") return ["fleet's proxy does not run"];
  return isDetailed ? causes : causes.slice(0, hasOutage(app) ? 1 : MAX_PROBLEMS).map(beginningOf);
}

/** The lines below an app's row. */
function notesOf(app: AppStatus, status: ClusterStatus, options: ScreenOptions): Words[] {
  const { isDetailed } = options;
  const notes = verdictNotes(app, status, isDetailed);
  const away = awayText(app);
  if (away) notes.push({ tone: "busy", text: away });
  for (const text of app.Closed ?? []) notes.push({ tone: "busy", text });
  const ready = !hasOutage(app) && readyStandbyText(app);
  if (ready) notes.push({ tone: "ok", text: `standby: ${ready}` });
  for (const outlook of tellingOutlooks(app).slice(0, isDetailed ? undefined : 1)) {
    const { tone, text } = outlookWords(app, outlook, Date.parse(status.At));
    notes.push({ tone, text: `if ${outlook.Machine} dies: ${text}` });
  }
  const stretch = stretchWords(app);
  if (stretch) notes.push(stretch);
  const standby = status.IsSettling ? undefined : standbyWords(app);
  if (standby) notes.push(standby);
  for (const crowded of app.Crowded) notes.push({ tone: "busy", text: crowdedText(crowded) });
  for (const containers of app.OutsideContainers ?? []) {
    notes.push({ tone: "busy", text: outsideText(app.Name, containers) });
  }
  return notes;
}

/** A reason can fill the screen. `fleet status APP` has all of it. */
function beginningOf(text: string): string {
  return widthOf(text) <= MAX_REASON ? text : `${[...text].slice(0, MAX_REASON - 1).join("")}…`;
}
