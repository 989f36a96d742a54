/** The jobs on real components: engines, a browser, machines. A test's folder is its area. */
import { engineFolder } from "../fetch_engine.ts";
import type { Suite } from "../fetch_engine.ts";
import { attackFiles, testFilesBelow, usesRealComponents } from "./files.ts";
import { testJob } from "./job.ts";
import type { Job } from "./job.ts";

export interface RealJob extends Job {
  readonly area: string;
}

export const MAIN_JOB = "services/main_job";

/** The tests that depend most on the engine. They also run on the oldest one. */
export const ENGINE_TESTS: readonly string[] = [
  ...[MAIN_JOB, "engines/docker_contract", "clients/passthrough", "stacks/stack"],
  ...["networks/overlay", "networks/mesh"],
];

/** Tests that run in one process, so that `withSharedCluster` starts one lab for all of them. */
const SHARING: readonly (readonly string[])[] = [
  ["services/remote_exec", "services/logs"],
  ["services/scaling", "services/everyday"],
];

/**
 * The areas and tests that get a second try, because a busy machine can make them late. A test of
 * safety never gets one: no write or request is lost, nothing runs twice, nobody gains access. So a
 * file that THREATS.md names gets none, even in one of these areas.
 */
const MAY_RETRY: readonly string[] = [
  ...["browser", "clients", "guides", "engines"],
  ...["packages/arm64", "packages/debian_package", "packages/machine_add", "packages/npm_package"],
  ...["services/bad_input", "services/everyday", "services/logs", "services/remote_exec"],
  ...["services/scaling", "services/tracing", "stacks/import", "stacks/stack_client"],
  ...["networks/data_path", "networks/overlay_trouble", "networks/kernel_changes"],
  "networks/silent_peers",
];

/** Compares two durations, which the changing load of other jobs would distort. */
const TIMED = "repos/git";

const MACHINES_DEADLINE_SECONDS = 1_800;
/** Its steps alone take half an hour on a busy machine. */
const LONGEST = "vm/engines";

/** `tests/lab/services/logs_test.ts` is `services/logs`. */
export const nameOf = (file: string): string => file.replace(/^tests\/(lab\/)?|_test\.ts$/g, "");
const areaOf = (name: string): string => name.split("/")[0]!;
const realFiles = (): string[] => testFilesBelow("tests").filter(usesRealComponents);

export const usesMachines = (area: string): boolean => area === "vm" || area === "installed";

export const realTests = (): string[] => realFiles().map(nameOf);

/** The job that runs the named tests, which are of one area. */
export function realJob(...names: readonly string[]): RealJob {
  const files = names.map((name) => {
    const file = realFiles().find((file) => nameOf(file) === name);
    if (!file) throw new Error(`there is no test ${name}: correct its name in scripts/testing`);
    return file;
  });
  const area = areaOf(names[0]!);
  const isListed = MAY_RETRY.includes(area) || names.every((name) => MAY_RETRY.includes(name));
  const mayRetry = isListed && !attackFiles().some((file) => files.includes(file));
  return {
    ...testJob(names.join(", "), files),
    area,
    runsAlone: area === "vm" || names.includes(TIMED),
    mayRetry,
    mayOmit: mayRetry,
    ...usesMachines(area) && { deadlineSeconds: MACHINES_DEADLINE_SECONDS },
    ...names.includes(LONGEST) && { deadlineSeconds: 2 * MACHINES_DEADLINE_SECONDS },
  };
}

/** The same job with other engines. The hosts of a lab get them in turn. */
export function onEngines(job: RealJob, ...suites: readonly Suite[]): RealJob {
  const env = { ...job.env, FLEET_LAB_ENGINE: suites.map(engineFolder).join(":") };
  return { ...job, name: `${job.name} on ${suites.join(", ")}`, env };
}

export function realJobs(): RealJob[] {
  const single = realTests().filter((name) => !SHARING.flat().includes(name));
  return [
    ...single.map((name) => realJob(name)),
    ...SHARING.map((names) => realJob(...names)),
    ...ENGINE_TESTS.map((name) => ({
      ...onEngines(realJob(name), "bookworm"),
      mayOmit: name !== MAIN_JOB,
    })),
  ];
}
