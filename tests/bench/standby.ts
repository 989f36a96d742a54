/**
 * What each copy of a standby costs after the first, on ext4 and XFS, with `btrfs send` of the same
 * changes beside it as the limit. Then the loss at a power cut.
 *
 *     deno task bench standby [--rows postgres,files,sqlite,power-cut] [--on ext4,xfs,btrfs-send]
 *                             [--mib 3072] [--files 200000] [--copies 3] [--every 10s]
 *
 * `--on btrfs` measures fleet on Btrfs. The changes of a minute are made between two copies, so a
 * short interval only saves time. Each app gets new machines in each column.
 */
import { parseArgs } from "node:util";
import type { FileSystem } from "../lab/support/home_server/disks.ts";
import { median, printTable } from "./figures.ts";
import { type App, manyFiles, POSTGRES, sqliteFile } from "./standby/apps.ts";
import { btrfsSendCosts } from "./standby/btrfs_send.ts";
import type { CopyCost, Pace } from "./standby/copy_cost.ts";
import { fleetCosts } from "./standby/fleet_copies.ts";
import { lossAtPowerCut } from "./standby/power_cut.ts";

type Column = FileSystem | "btrfs-send";
const COLUMNS: readonly Column[] = ["ext4", "xfs", "btrfs", "btrfs-send"];
const ROWS = ["postgres", "files", "sqlite", "power-cut"] as const;

const seconds = (ms: number): string => `${(ms / 1000).toFixed(2)} s`;
const mib = (bytes: number): string => `${(bytes / 2 ** 20).toFixed(1)} MiB`;

/** The table shows the median of the copies, and the worst in brackets. */
const FIGURES: readonly [title: string, field: keyof CopyCost, show: (value: number) => string][] =
  [
    ["written on the other machine", "writtenBytes", mib],
    ["room on the other machine", "roomFactor", (factor) => `${factor.toFixed(1)} x`],
    ["processor time of both machines", "cpuMs", seconds],
    ["longest freeze", "frozenMs", seconds],
    ["time since the copy before", "intervalMs", seconds],
  ];

function chosen<T extends string>(flag: string, text: string, known: readonly T[]): T[] {
  return text.split(",").map((word) => {
    const found = known.find((name) => name === word);
    if (!found) throw new Error(`--${flag} does not take ${word}: choose from ${known.join(",")}`);
    return found;
  });
}

function count(flag: string, text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new Error(`--${flag} does not take ${text}: give a number`);
  return Number(text);
}

function readArguments() {
  const { values } = parseArgs({
    args: Deno.args.slice(1),
    options: {
      rows: { type: "string", default: ROWS.join(",") },
      on: { type: "string", default: "ext4,xfs,btrfs-send" },
      mib: { type: "string", default: "3072" },
      files: { type: "string", default: "200000" },
      copies: { type: "string", default: "3" },
      every: { type: "string", default: "10s" },
    },
  });
  const everySeconds = count("every", values.every.replace(/s$/, ""));
  return {
    rows: chosen("rows", values.rows, ROWS),
    columns: chosen("on", values.on, COLUMNS),
    apps: {
      postgres: POSTGRES,
      files: manyFiles(count("files", values.files)),
      sqlite: sqliteFile(count("mib", values.mib), everySeconds),
    },
    pace: {
      copies: count("copies", values.copies),
      everySeconds,
    },
  };
}

async function printCosts(app: App, columns: readonly Column[], pace: Pace): Promise<void> {
  const results: CopyCost[][] = [];
  for (const column of columns) {
    console.error(`${new Date().toISOString().slice(11, 19)} ${app.title}: ${column}`);
    const isLimit = column === "btrfs-send";
    results.push(isLimit ? await btrfsSendCosts(app, pace) : await fleetCosts(app, column, pace));
  }
  const rows = FIGURES.map(([title, field, show]) => {
    const cells = results.map((costs) => {
      const values = costs.flatMap((cost) => cost[field] ?? []);
      if (values.length === 0) return "-";
      return `${show(median(values))} (${show(Math.max(...values))})`;
    });
    return [`  ${title}`, ...cells];
  });
  printTable([[app.title, ...columns], ...rows]);
  console.log();
}

async function printLoss(pace: Pace): Promise<void> {
  const { promisedMs, oldestMs, lostMs, outageMs } = await lossAtPowerCut(pace);
  printTable([
    [`a power cut with --every ${pace.everySeconds}s`, "ext4"],
    ["  loss that status promises", seconds(promisedMs)],
    ["  greatest age of a copy", seconds(oldestMs)],
    ["  writes lost, shortly before the next copy", seconds(lostMs)],
    ["  time until the app runs again, with --failover 30s", seconds(outageMs)],
  ]);
}

export async function run(): Promise<void> {
  const { rows, columns, apps, pace } = readArguments();
  for (const row of rows) {
    if (row === "power-cut") await printLoss(pace);
    else await printCosts(apps[row], columns, pace);
  }
}
