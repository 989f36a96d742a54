import {
  buildArguments,
  type BuildJob,
} from "@/src/features/stacks/build/client/build_arguments.ts";
import { buildImages } from "@/src/features/stacks/build/client/build.ts";
import { type BuildOutput, buildPaths } from "../adapters/builds.ts";
import { sshKeys } from "../adapters/confined_build.ts";
import type { RepoFiles } from "../adapters/repo_files.ts";
import type { FileEntry } from "@/src/core/stack/stack_file.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { BuildLog } from "@/src/core/stack/build/build_log.ts";
import type { BuiltImages } from "@/src/features/stacks/request/request.model.ts";
import type { Host } from "@/src/features/node_part.ts";
import type { BuildContext } from "@/src/features/stacks/build/client/build_context.ts";
import type { ReadRepoStack } from "./repo_stack.ts";

interface RepoBuildOptions {
  readonly files: RepoFiles;
  readonly readFile: (path: string) => Promise<Uint8Array>;
  readonly output: BuildOutput;
  /** fleet's own settings for docker. */
  readonly variables: Readonly<Record<string, string>>;
  readonly signal: AbortSignal;
}

type RepoBuildTools =
  & Omit<BuildContext, "env">
  & Pick<RepoBuildOptions, "files" | "output" | "signal">
  & { readonly log: BuildLog };

const notHere = () =>
  Promise.reject(new FleetError("internal", "a repository builds on its manager"));

/** Builds a stack's images, with no other files and variables than those that were read for it. */
export async function buildRepoImages(
  stack: string,
  { file, contents, variables: values }: ReadRepoStack,
  { runHelper }: Host["env"],
  tools: RepoBuildTools,
): Promise<BuiltImages> {
  const readFile = async (path: string) => {
    const data = contents.find(([name]) => name === path)?.[1];
    if (data === undefined) throw new FleetError("not-found", `no such file: ${path}`);
    return Uint8Array.fromBase64(data);
  };
  const env = {
    ...{ readFile, runHelper, variable: () => undefined, stderr: { write: () => {} } },
    ...{ runProgram: notHere, sshTunnel: notHere },
  };
  return await buildImages({ ...tools, env }, stack, file, {
    lookup: (name) => values.find(([key]) => key === name)?.[1],
    flags: { quiet: true },
    // A repository must not replace the images of the manager.
    givesNames: false,
    log: tools.log,
    runBuild: (job, variables) => runRepoBuild(job, { ...tools, readFile, variables }),
  });
}

/**
 * Runs a build that `confinedBuild` has checked. Its secrets and keys become files that fleet
 * names, so the repository chooses neither their paths nor any variable of docker.
 * @returns the exit code, or undefined if docker is not installed
 */
export async function runRepoBuild(
  job: BuildJob,
  { files, readFile, output, variables, signal }: RepoBuildOptions,
): Promise<number | undefined> {
  const { build, file, lookup } = job;
  const folder = await secretFolder();
  const own = new Set<string>();
  const store = async (bytes: Uint8Array) => {
    const path = `${folder}/${own.size}`;
    own.add(path);
    output.hide(new TextDecoder().decode(bytes));
    await Deno.writeFile(path, bytes, { mode: 0o600 });
    return path;
  };
  try {
    const secrets = new Map<string, FileEntry>();
    for (const source of new Set(build.secrets?.map(({ source }) => source))) {
      const { file: path, environment } = file.secrets[source] ?? {};
      if (path === undefined && environment === undefined) continue;
      const bytes = path === undefined
        ? new TextEncoder().encode(lookup(environment!))
        : await readFile(path);
      secrets.set(source, { file: await store(bytes) });
    }
    const ssh: string[] = [];
    for (const { id, paths } of sshKeys(build)) {
      const copies: string[] = [];
      for (const path of paths) copies.push(await store(await readFile(path)));
      ssh.push(`${id}=${copies.join(",")}`);
    }
    for (const [name, value] of Object.entries(build.args ?? {})) {
      output.hide(value ?? lookup(name) ?? "");
    }
    const named = { ...file, secrets: Object.fromEntries(secrets) };
    const args = buildArguments({ ...job, build: { ...build, ssh }, file: named });
    // Check the finished command line too, in case a new key of `build:` has no rule yet.
    for (const path of buildPaths(args)) {
      if (!path.split(",").every((part) => own.has(part))) await files.inside(path);
    }
    const input = build.dockerfile_inline ?? "";
    return await output.run("docker", args, {
      variables,
      input,
      signal,
      cwd: folder,
      log: job.log,
    });
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

/** Creates a private folder, in memory if the machine has /dev/shm. */
function secretFolder(): Promise<string> {
  const prefix = "fleet-build-";
  return Deno.makeTempDir({ dir: "/dev/shm", prefix }).catch(() => Deno.makeTempDir({ prefix }));
}
