/** The figures of one copy, and the readings of disks and processes from which they come. */
import { statfsSync } from "node:fs";
import { textOrEmpty } from "@/src/adapters/host/maybe_file.ts";
import type { HomeHost } from "../../lab/support/home_server/home_host.ts";
import type { App } from "./apps.ts";

export interface Pace {
  /** How many copies are measured after the first. */
  readonly copies: number;
  readonly everySeconds: number;
}

export interface CopyCost {
  /** By the system calls of the receiving programs, which include their pipes and sockets. */
  readonly writtenBytes: number;
  /** The most room in use on the other machine, as a multiple of the data. */
  readonly roomFactor: number;
  readonly cpuMs: number;
  /** The longest gap of the app's ticker. */
  readonly frozenMs: number;
  /** Absent if the benchmark itself starts the copies. */
  readonly intervalMs?: number;
}

/** What processes have used so far, with their ended children. */
export interface Usage {
  readonly cpuMs: number;
  readonly writtenBytes: number;
}

const MS_PER_CLOCK_TICK = 10;
/** The machine's other files, and the room that fleet leaves free. */
const SPARE_MIB = 8_192;
const MAX_TREES = 5;

export const diskMibFor = (app: App): number => SPARE_MIB + MAX_TREES * app.mib;

/** Keeps a loop disk's blocks from being cached twice, which a real disk's are not. */
export const directIo = (folder: string): string =>
  `losetup --direct-io=on "$(findmnt -nvo SOURCE -T "${folder}" | tail -n 1)"`;

export function usedBytes(host: HomeHost, folder: string): number {
  const { blocks, bfree, bsize } = statfsSync(host.path(folder));
  return (blocks - bfree) * bsize;
}

/** The fields of `/proc/PID/stat` after the program's name. */
const fieldsOf = (stat: string): number[] => stat.replace(/^.*\) /s, "").split(" ").map(Number);

/** Reads the texts of a process's `stat` and `io` in `/proc`. Those of an ended one are empty. */
export function parseUsage(stat: string, io: string): Usage {
  const ticks = fieldsOf(stat).slice(11, 15).reduce((sum, part) => sum + part, 0);
  const written = /^wchar: (\d+)/m.exec(io)?.[1] ?? 0;
  return { cpuMs: ticks * MS_PER_CLOCK_TICK, writtenBytes: Number(written) };
}

/** The usage of a host's agent, with all programs that it has started. */
export function agentUsage({ labHost }: HomeHost): Usage {
  const statOf = (pid: number) => textOrEmpty(`/proc/${pid}/stat`);
  const children = Map.groupBy(labHost.processes(), (pid) => fieldsOf(statOf(pid))[1]);
  const family = [labHost.pid("agent")!];
  for (const pid of family) family.push(...children.get(pid) ?? []);
  const usages = family.map((pid) => parseUsage(statOf(pid), textOrEmpty(`/proc/${pid}/io`)));
  return {
    cpuMs: usages.reduce((sum, { cpuMs }) => sum + cpuMs, 0),
    writtenBytes: usages.reduce((sum, { writtenBytes }) => sum + writtenBytes, 0),
  };
}
