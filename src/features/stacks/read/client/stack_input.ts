/**
 * Reads a deployment's files from a project's folder, and makes the request for the manager.
 * The command line and deployments from Git both use it.
 */
import { FleetError } from "@/src/base/errors.ts";
import { type DesiredStack, desiredStack } from "@/src/core/stack/convert/desired.ts";
import type { Lookup } from "@/src/core/stack/variables/interpolate.ts";
import { builtImage, checkStackName } from "@/src/core/stack/naming.ts";
import { wholeText } from "@/src/core/stack/load/pasted.ts";
import { absolutePath } from "@/src/core/stack/paths.ts";
import type { ProjectPath } from "@/src/core/stack/project_files/project_paths.ts";
import { rulesOf } from "@/src/core/stack/rules.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import { withoutSources, withSources } from "./build_sources.ts";
import type { FileContext, FileEnvironment } from "./file_context.ts";
import { readCheckoutMark, withFormerPlaces } from "./checkout_mark.ts";
import { readCompose, type ReadStack } from "./read_compose.ts";
import type { ComposeFlags } from "./find_compose.ts";
import { readInactiveMounts, readPaths } from "./read_paths.ts";
import {
  hasSameMeaning,
  meaningOf,
  mergedForm,
  ownForm,
  type ParsedProject,
  type SourceForm,
} from "./source_form.ts";
import { rememberProviders } from "./provider_answers.ts";
import { filesToRead, readContents } from "./read_contents.ts";

/** A request with the files of a project. */
export type FilesRequest = DeployRequest & Required<Pick<DeployRequest, "Folder">>;

/** What a deployment takes from a stack's files. */
export interface StackInput {
  readonly request: FilesRequest;
  readonly file: StackFile;
  readonly desired: DesiredStack;
  readonly lookup: Lookup;
  /** The services that are left out because of their profiles. */
  readonly inactive: readonly string[];
  /** The services that keep their images, because their build sources are missing. */
  readonly unbuilt: readonly string[];
  /** Whether the folder is a checkout elsewhere than at the project's own path. */
  readonly isCheckoutElsewhere: boolean;
  /** The mounted paths that the request lacks. By Swarm's rules, they are paths on the nodes. */
  readonly unsent: readonly ProjectPath[];
  /** The absolute paths of the compose files (none for standard input) and of the last env file. */
  readonly paths: { readonly compose: readonly string[]; readonly variables: string };
  /** Whether the request has one merged text in place of the person's own. */
  readonly isMerged: boolean;
  readonly parsed: ParsedProject;
  /** Whether a program of a `provider` has run, with the project's variables. */
  readonly hasProviders: boolean;
  /**
   * The same input with a request that needs no check by the manager. If the request has a
   * `Meaning`, the first call parses the project again, and may change to the merged text.
   */
  checked(): Promise<StackInput>;
  /** The same input with the merged text. It needs no further parse. */
  merged(): StackInput;
  /** Reads the same files again, and repeats no warning. */
  readAgain(env: FileEnvironment): Promise<StackInput>;
}

type InputFlags = ComposeFlags & {
  readonly build?: boolean;
  /** Whether the cluster stores this image. */
  readonly hasImage?: (image: string) => Promise<boolean>;
};

/**
 * Reads a stack's files, without a request to the cluster. The result is checked already, so even a
 * manager that ignores `Meaning` can deploy it.
 * @throws FleetError invalid
 */
export async function readStackInput(
  context: FileContext,
  name: string | undefined,
  flags: InputFlags,
): Promise<StackInput> {
  const input = await readUncheckedInput(context, name, flags);
  return await input.checked();
}

/**
 * Like `readStackInput`, but parses the project only once. The request then has a `Meaning`, which
 * the manager must check: see `deploy/meaning_check.client.ts`.
 * @param earlier the result of `readCompose` for these flags, if the caller has it already
 * @throws FleetError invalid
 */
export async function readUncheckedInput(
  context: FileContext,
  name: string | undefined,
  flags: InputFlags,
  earlier?: ReadStack,
): Promise<StackInput> {
  if (name !== undefined) checkStackName(name);
  const providers = rememberProviders(flags);
  const asHere = earlier ?? await readCompose(context, providers.firstFlags, { stack: name });
  const stack = stackName(name, asHere);
  // A checkout is read again, because `~` and `$PWD` must mean the paths that the app has.
  const mark = await readCheckoutMark(context.env, asHere.folder, stack);
  const read = mark
    ? await readCompose(
      { env: withFormerPlaces(context.env, mark), warn() {} },
      providers.laterFlags,
      { stack: name },
    )
    : asHere;
  const sourceless = mark || flags.build !== false ? await withoutSources(context, read.file) : [];
  const unbuilt = mark ? sourceless : await withBuiltImages(stack, read.file, sourceless, flags);
  const warn = (line: string): void => {
    read.warnings.push(line);
    context.warn(line);
  };
  // A service loses its `build:` if builds are turned off, or if its sources are not on this
  // machine.
  const file = await withSources({ ...context, warn }, read.file, flags.build ?? true, unbuilt);
  checkLogins(read);
  const desired = desiredStack(stack, file);
  const Contents = await readContents(
    context,
    filesToRead(desired, file, flags),
    stack,
    read.lookup,
  );
  const mounted = await readPaths(context.env, file, read, mark?.Variables["PWD"]);
  const InactiveMounts = await readInactiveMounts(context.env, stack, read);
  const { checkout } = context.env;
  // By Swarm's rules, a mount means a path on the nodes, unless the files come from Git.
  const sendsPaths = checkout !== undefined || rulesOf(file) === "compose";
  const absolute = (path: string): string =>
    absolutePath(path, { folder: context.env.cwd(), home: read.home });
  const project = { stack, read, file, absolute };
  const Folder = {
    Path: read.folder,
    Home: read.home,
    Contents,
    File: firstFileName(project, flags),
    ...(sendsPaths && { Paths: mounted }),
    ...(InactiveMounts.length > 0 && { InactiveMounts }),
    ...(checkout && { Checkout: checkout }),
    ...(mark && { CheckedOut: mark.Version }),
    ...(mark?.CloneOf !== undefined && { IsOfClone: true }),
  };
  return await withSourceForm(project, Folder, warn, {
    file,
    desired,
    parsed: project,
    lookup: read.lookup,
    inactive: read.inactive ?? [],
    unbuilt,
    isCheckoutElsewhere: mark !== undefined && mark.OwnPath !== read.folder,
    unsent: sendsPaths ? [] : mounted,
    paths: pathsOfFiles(project, flags),
    readAgain: (env) => readStackInput({ env, warn() {} }, stack, providers.laterFlags),
    hasProviders: providers.answers.size > 0,
  });
}

/**
 * Completes the input with a request that has the person's own files if possible, or else the
 * merged text.
 */
async function withSourceForm(
  project: ParsedProject,
  Folder: FilesRequest["Folder"],
  warn: (line: string) => void,
  common: Omit<StackInput, "request" | "isMerged" | "checked" | "merged">,
): Promise<StackInput> {
  // Makes an input whose request has no `Meaning`, so that it needs no further check.
  const checkedInput = ({ Overrides, ...source }: SourceForm, isMerged: boolean): StackInput => {
    const request = {
      ...source,
      Folder: { ...Folder, ...(Overrides && { Overrides }) },
      Warnings: project.read.warnings,
    };
    const input: StackInput = {
      ...common,
      request,
      isMerged,
      checked: () => Promise.resolve(input),
      merged: () => isMerged ? input : merged(),
    };
    return input;
  };
  const merged = (): StackInput => checkedInput(mergedForm(project, warn), true);
  // The person's own files. Undefined if the cluster cannot keep them.
  const ownFiles = ownForm(project);
  if (!ownFiles) return merged();
  const asWritten = checkedInput(ownFiles, false);
  const check = async () => await hasSameMeaning(project, ownFiles) ? asWritten : merged();
  // The request leaves the check to the manager. `checked` makes it here instead, and only once.
  let result: Promise<StackInput> | undefined;
  return {
    ...asWritten,
    request: { ...asWritten.request, Meaning: await meaningOf(project) },
    checked: () => result ??= check(),
  };
}

/** Backups lack the sources of builds, so a recovery brings back only the service's image. */
async function withBuiltImages(
  stack: string,
  file: StackFile,
  keys: readonly string[],
  { hasImage }: InputFlags,
): Promise<string[]> {
  const built: string[] = [];
  for (const key of keys) {
    if (await hasImage?.(taggedImage(builtImage(stack, key, file.services[key]!)))) built.push(key);
  }
  return built;
}

function stackName(given: string | undefined, { project, file, lookup }: ReadStack): string {
  const stack = given ?? project ?? file.name ?? (lookup("COMPOSE_PROJECT_NAME") || undefined);
  if (stack === undefined) {
    throw new FleetError(
      "invalid",
      "name the stack on the command line, or with name: in the file",
    );
  }
  checkStackName(stack);
  return stack;
}

/**
 * @throws FleetError invalid if an empty variable would leave an active service without its login
 */
function checkLogins({ usage, inactive = [] }: ReadStack): void {
  for (const [key, fault] of usage.emptyLogins) {
    if (!inactive.includes(key)) throw new FleetError("invalid", `service ${key}: ${fault}`);
  }
}

/** The first compose file's path within the project's folder, or else its bare name. */
function firstFileName({ read, absolute }: ParsedProject, flags: InputFlags): string {
  if (flags.composeFile?.includes("-")) return "-";
  const path = absolute(read.texts[0]!.name);
  if (path.startsWith(`${read.folder}/`)) return path.slice(read.folder.length + 1);
  return path.slice(path.lastIndexOf("/") + 1);
}

function pathsOfFiles({ read, absolute }: ParsedProject, flags: InputFlags): StackInput["paths"] {
  const compose = read.texts.filter((text) => text !== read.override).map(({ name }) =>
    absolute(name)
  );
  return {
    compose: flags.composeFile?.includes("-") ? [] : compose,
    variables: absolute(flags.envFile?.at(-1) ?? `${read.folder}/.env`),
  };
}

/**
 * The compose text for the record of an aborted deployment, such as after a failed build. It is
 * complete without variables and other files.
 */
export const abortedText = ({ request, desired, file }: StackInput): string =>
  request.Project ? wholeText(desired.name, file) : request.File;
