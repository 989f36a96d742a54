/**
 * Makes a host a small box. A limit covers its containers, its running programs and their children.
 * It ends with a reboot.
 */
import { existsSync } from "node:fs";
import { processesInCgroup } from "@/src/adapters/lab_hosts/leftovers.ts";
import { isAlive } from "@/src/adapters/lab_hosts/process.ts";
import type { End } from "./events.ts";
import type { HomeHost } from "./home_host.ts";

const CGROUPS = "/sys/fs/cgroup";
/** The kernel's default period for a share of the processor. */
const PERIOD_US = 100_000;

export function limitProcessor(host: HomeHost, cores = 0.25): Promise<End> {
  const quota = Math.round(cores * PERIOD_US);
  return limit(host, "cpu", { v1: "cpu.cfs_quota_us", v2: "cpu.max" }, quota);
}

/** Counts only the memory that the running programs take from now on. */
export function limitMemory(host: HomeHost, mib: number): Promise<End> {
  return limit(host, "memory", { v1: "memory.limit_in_bytes", v2: "memory.max" }, mib * 2 ** 20);
}

async function limit(
  { labHost }: HomeHost,
  controller: string,
  files: { readonly v1: string; readonly v2: string },
  value: number,
): Promise<End> {
  const { cgroup } = labHost.layout;
  const isV2 = existsSync(`${CGROUPS}/cgroup.controllers`);
  const folder = isV2 ? `${CGROUPS}${cgroup}` : `${CGROUPS}/${controller}${cgroup}`;
  // Version 2 allows processes only in leaves.
  const programs = isV2 ? `${folder}/programs` : folder;
  await Deno.mkdir(programs, { recursive: true });
  if (isV2) {
    for (const parent of ["../..", ".."]) {
      await Deno.writeTextFile(`${folder}/${parent}/cgroup.subtree_control`, `+${controller}`);
    }
  }
  const contained = new Set(processesInCgroup(cgroup));
  for (const pid of labHost.processes().filter((pid) => !contained.has(pid))) {
    await Deno.writeTextFile(`${programs}/cgroup.procs`, String(pid)).catch((error) => {
      if (isAlive(pid)) throw error;
    });
  }
  const file = `${folder}/${isV2 ? files.v2 : files.v1}`;
  await Deno.writeTextFile(file, String(value));
  return () => Deno.writeTextFile(file, isV2 ? "max" : "-1");
}
