import { isAbsolute } from "node:path";
import { examinePath } from "@/src/adapters/host/project_files.ts";
import type { FileEnvironment } from "@/src/features/stacks/read/client/file_context.ts";
import {
  abortedText,
  type FilesRequest,
  readStackInput,
} from "@/src/features/stacks/read/client/stack_input.ts";
import { confinedBuild, sshKeys } from "../adapters/confined_build.ts";
import { RepoFiles } from "../adapters/repo_files.ts";
import { withoutSops } from "../adapters/sops.ts";
import { MAX_ANSWER_CHARS, tooLarge } from "@/src/adapters/reader/protocol.ts";
import { FleetError, messageOf } from "@/src/base/errors.ts";
import type { Lookup } from "@/src/core/stack/variables/interpolate.ts";
import type { Rules } from "@/src/core/stack/rules.ts";
import { withContexts } from "@/src/core/stack/build/build_order.ts";
import type { ServiceEntry, StackFile } from "@/src/core/stack/stack_file.ts";
import { withoutValues } from "@/src/core/stack/yaml/without_values.ts";
import type { FoundStack } from "../repo.model.ts";

export interface RepoStackPlace {
  /** The real path of the checkout. */
  readonly root: string;
  readonly stack: FoundStack;
  readonly rules?: Rules;
  readonly ageKey?: string | undefined;
}

/** All that a deployment needs of a repository's files, so that the agent opens none of them. */
export interface ReadRepoStack {
  readonly request: FilesRequest;
  /** The services with `build:`, and the secrets. */
  readonly file: StackFile;
  /** The text for the record of a refusal. */
  readonly aborted: string;
  /** The decrypted files of builds. */
  readonly contents: readonly (readonly [path: string, base64: string])[];
  /** The variables of builds. */
  readonly variables: readonly (readonly [name: string, value: string])[];
}

/**
 * Reads a stack of a repository. This runs in the reader's process.
 * @throws FleetError without the values of the files: every viewer sees a repository's problems
 */
export async function readRepoStack(place: RepoStackPlace): Promise<ReadRepoStack> {
  try {
    return await read(place);
  } catch (error) {
    const message = withoutValues(messageOf(error)).replaceAll(`${place.root}/`, "");
    throw new FleetError(error instanceof FleetError ? error.kind : "invalid", message);
  }
}

async function read({ root, stack, ageKey, rules }: RepoStackPlace): Promise<ReadRepoStack> {
  const files = new RepoFiles(root, stack.folder);
  // A repository has one limit for files of every use.
  const readFile = async (path: string) => await withoutSops(path, await files.read(path), ageKey);
  const env: FileEnvironment = {
    // A compose file named `-` is an ordinary file here.
    stdin: { readAll: () => files.read("-") },
    variable: () => undefined,
    cwd: () => files.here,
    readFile,
    exists: async (path) => !isAbsolute(path) || await files.has(path),
    checkout: root,
    examinePath: async (path, _packs, hollow) =>
      await examinePath(await files.inside(path), readFile, hollow),
  };
  const input = await readStackInput({ env, warn: () => {} }, stack.name, { rules });
  const { file, lookup, request } = input;
  const used = recorded(env, lookup);
  let chars = 0;
  const services: Record<string, ServiceEntry> = {};
  const all = { ...file.bases, ...file.services };
  const built = Object.keys(all).filter((name) => all[name]!.build);
  for (const name of withContexts(all, built)) {
    const entry = all[name]!;
    services[name] = entry;
    if (!entry.build) continue;
    const build = await confinedBuild(name, entry.build, files);
    for (const [key, value] of Object.entries(build.args ?? {})) {
      if (value === null) chars += used.lookup(key)?.length ?? 0;
    }
    for (const { source } of build.secrets ?? []) {
      const { file: path, environment } = file.secrets[source] ?? {};
      if (environment !== undefined) chars += used.lookup(environment)?.length ?? 0;
      if (path !== undefined) chars += (await used.env.readFile(path)).length;
    }
    for (const path of sshKeys(build).flatMap(({ paths }) => paths)) {
      chars += (await used.env.readFile(path)).length;
    }
    if (chars > MAX_ANSWER_CHARS) throw tooLarge();
    services[name] = { ...entry, build };
  }
  return {
    request,
    file: { ...file, services, bases: {}, configs: {}, extensions: {} },
    aborted: abortedText(input),
    contents: [...used.contents],
    variables: [...used.variables],
  };
}

/** Wraps the sources of files and variables, and records what is read from them. */
function recorded(env: FileEnvironment, source: Lookup) {
  const [contents, variables] = [new Map<string, string>(), new Map<string, string>()];
  const readFile = async (path: string) => {
    const bytes = await env.readFile(path, "other");
    contents.set(path, bytes.toBase64());
    return bytes;
  };
  const lookup: Lookup = (name) => {
    const value = source(name);
    if (value !== undefined) variables.set(name, value);
    return value;
  };
  return { contents, variables, lookup, env: { ...env, readFile } };
}
