/** Makes this machine ready for jobs, and finds out if it can run those on real components. */
import { Lab } from "@/src/adapters/lab_hosts/lab.ts";
import { messageOf } from "@/src/base/errors.ts";
import type { ProgramUser } from "@/src/base/programs.ts";
import { compile } from "../compile.ts";
import { fetchEngine, testEngines } from "../fetch_engine.ts";
import { setup } from "../setup.ts";
import { MAIN_JOB, type RealJob, usesMachines } from "./real_jobs.ts";

/**
 * Installs programs, downloads engines and builds fleet. Returns the reason if `jobs` cannot run
 * here. A build that fails is fleet's fault and no such reason, so it throws.
 */
export async function prepare(jobs: readonly RealJob[]): Promise<string | undefined> {
  if (jobs.length === 0) return undefined;
  if (Deno.uid() !== 0) return "needs root";
  const groups: ProgramUser[] = ["unit tests"];
  if (jobs.some(({ name }) => name !== MAIN_JOB)) groups.push("tests");
  if (jobs.some(({ area }) => usesMachines(area))) groups.push("machines");
  try {
    await setup(...groups);
    if (jobs.some(({ env }) => env?.FLEET_LAB_ENGINE)) await fetchEngine("bookworm");
    await tryEngine();
  } catch (error) {
    return `no engine can run here: ${messageOf(error)}`;
  }
  await compile();
  return undefined;
}

/** Runs a container in a lab without fleet's agent. */
async function tryEngine(): Promise<void> {
  const lab = await Lab.up({ name: `probe-${Deno.pid}`, hosts: 1, engines: await testEngines() });
  try {
    const { code, stderr } = await lab.host("h1").docker(["run", "--rm", "busybox:latest", "true"]);
    if (code !== 0) throw new Error(stderr.trim());
  } finally {
    await lab.down();
  }
}
