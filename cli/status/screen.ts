/**
 * Lays out the screen of `fleet status`: a line about the machines, a row for each app with its
 * notes below, and the commands that help. No line is wider than the screen.
 */
import type {
  AppStatus,
  ClusterStatus,
  MachineStatus,
} from "@/src/features/stacks/status/app_status.model.ts";
import { notesOf, noteText } from "@/src/features/stacks/status/notes.model.ts";
import { adviceOf, backupWords, type Words } from "@/src/features/stacks/status/words.model.ts";
import { STATE_WORDS, stepText } from "@/src/model/app_words.ts";
import { stepWithoutQuorum } from "@/src/model/cluster/tolerance.ts";
import { machineWords } from "@/src/model/nodes/machine_state.ts";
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
const GAP = "  ";
const INDENT = "  ";
/** The line about the machines names them all if there are no more than this. */
const MAX_LISTED = 6;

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
  const wordsOf = ({ State, IsDrained }: MachineStatus) => machineWords(State, IsDrained === true);
  const names = listed.map((machine) =>
    machine.State === "ready" ? machine.Name : `${machine.Name} (${wordsOf(machine).text})`
  );
  const tone = unready.some((machine) => wordsOf(machine).tone === "bad") ? "bad" : "idle";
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
    const told = notesOf(app, status, options.isDetailed)
      .map((note): Words => ({ tone: note.tone, text: noteText(note) }));
    const notes = [...below, ...told];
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
