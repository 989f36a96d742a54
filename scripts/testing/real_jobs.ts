/** The jobs on real components: engines, a browser, machines. A test's folder is its area. */
import { engineFolder, type Suite } from "../fetch_engine.ts";
import { readsDocs, testFilesBelow, usesRealComponents } from "./files.ts";
import { type Job, testJob } from "./job.ts";
import { isVolumeAdapterTest, plainTests } from "./plain_jobs.ts";

export interface RealJob extends Job {
  readonly area: string;
}

export const MAIN_JOB = "services/main_job";

/** The tests that depend most on the engine. They also run on the oldest one. */
export const ENGINE_TESTS: readonly string[] = [
  ...[MAIN_JOB, "engines/docker_contract", "clients/passthrough", "stacks/stack"],
  ...["networks/overlay", "networks/mesh", "networks/outside_names", "home/engine_stop"],
];

/** Tests that run in one process, so that `withSharedCluster` starts one lab for all of them. */
const SHARING: readonly (readonly string[])[] = [
  ["clients/passthrough", "clients/clients"],
  ["managers/notifications", "services/schedules", "services/scaling", "services/everyday"],
  ["networks/compose_networks", "guides/tutorial"],
  ["services/remote_exec", "services/logs"],
  ["stacks/up", "stacks/eject", "stacks/beside_compose", "stacks/compose_lines"],
];

/** These jobs get both cores, as the emulated machines of the area `vm` do. */
const ALONE: readonly string[] = [
  // Beside other labs, an emulated agent misses the time limits of its own connections.
  "packages/arm64",
  // It has lanes of its own.
  "packages/debian13",
  // It compares two durations.
  "repos/webhook_speed",
];

/** This emulated machine uses less than one core. */
const ONE_CORE = "vm/mesh_kernel";

/**
 * The temporary folders of these jobs stand for people's disks. `/tmp` can be in memory, and fleet
 * expects data there to go at a reboot.
 */
const ON_DISK = { TMPDIR: Deno.env.get("TMPDIR") ?? "/var/tmp" };

const MACHINES_DEADLINE_SECONDS = 1_800;
/** The longest job of CI takes 25 minutes on a busy machine. */
const ADAPTERS_DEADLINE_SECONDS = 3_600;
/** Each can take half an hour on a busy machine. */
const LONGEST: readonly string[] = [
  "home/year",
  "vm/engines",
  "vm/service",
  "vm/stock",
  "packages/debian13",
  "packages/releases",
  "stacks/compose_judge_seeds",
  "volumes/contract_interrupted",
  "volumes/contract_services",
];

/** `tests/lab/services/logs_test.ts` is `services/logs`. */
export const nameOf = (file: string): string => file.replace(/^tests\/(lab\/)?|_test\.ts$/g, "");
const areaOf = (name: string): string => name.split("/")[0]!;
const REAL_FILES = testFilesBelow("tests").filter(usesRealComponents);

export const usesMachines = (area: string): boolean => area === "vm" || area === "installed";

export const realTests = (): string[] => REAL_FILES.map(nameOf);

/** The job that runs the named tests. It has the area of the first. */
export function realJob(...names: readonly string[]): RealJob {
  const files = names.map((name) => {
    const file = REAL_FILES.find((file) => nameOf(file) === name);
    if (!file) throw new Error(`there is no test ${name}: correct its name in scripts/testing`);
    return file;
  });
  const area = areaOf(names[0]!);
  return {
    ...testJob(names.join(", "), files),
    area,
    env: ON_DISK,
    runsAlone: (area === "vm" && names[0] !== ONE_CORE) || ALONE.includes(names[0]!),
    readsDocs: files.some((file) => readsDocs(file)),
    needsCore: names[0] === ONE_CORE,
    ...usesMachines(area) && { deadlineSeconds: MACHINES_DEADLINE_SECONDS },
    ...LONGEST.includes(names[0]!) && { deadlineSeconds: 2 * MACHINES_DEADLINE_SECONDS },
  };
}

export function volumeAdaptersJob(): RealJob {
  const files = plainTests().filter(isVolumeAdapterTest);
  const job = testJob("volumes/adapters", files);
  return { ...job, area: "volumes", env: ON_DISK, deadlineSeconds: ADAPTERS_DEADLINE_SECONDS };
}

/** The same job with other engines. The hosts of a lab get them in turn. */
export function onEngines(job: RealJob, ...suites: readonly Suite[]): RealJob {
  const env = { ...job.env, FLEET_LAB_ENGINE: suites.map(engineFolder).join(":") };
  return { ...job, name: `${job.name} on ${suites.join(", ")}`, env };
}

export const oldestEngineJobs = (): RealJob[] =>
  ENGINE_TESTS.map((name) => onEngines(realJob(name), "bookworm"));

/** Joins the jobs that can use one lab. */
export function shareLabs(jobs: readonly Job[]): Job[] {
  const names = jobs.map(({ name }) => name);
  const groups = SHARING.map((group) => group.filter((name) => names.includes(name)));
  return [
    ...jobs.filter(({ name }) => !SHARING.flat().includes(name)),
    ...groups.filter((group) => group.length > 0).map((group) => realJob(...group)),
  ];
}
