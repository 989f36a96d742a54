/**
 * Reads a compose file that was sent to a manager as text, together with its "project": the
 * variables and files that would lie beside it on a disk. Some of those can be secret, and no error
 * or note may quote their values.
 */
import { FleetError } from "../../../base/errors.ts";
import { hasEntries, type StackProject } from "../../../model/stacks/stack_project.ts";
import { emptyLoginFault } from "../check/empty_login.ts";
import { absolutePath } from "../paths.ts";
import { maskedProject, withContents, withSecretMarks } from "./secret_values.ts";
import { variableFault } from "./variable_faults.ts";
import type { LoadedStack } from "./load.ts";
import { asWritten, loadPasted, notesOf, withoutSecretValues } from "./pasted.ts";
import { fileAt, pastedPaths } from "./pasted_files.ts";
import type { StackFile, VolumeUse } from "../stack_file.ts";
import type { Needs } from "./unread_files.ts";
import { withoutValues } from "../yaml/without_values.ts";
import type { Path } from "../yaml/yaml_source.ts";
import { isSpecialPath, type ProjectPath } from "../project_files/project_paths.ts";
import { mapValues } from "../../../base/records.ts";

/** A compose file with what lies beside it. */
export interface PastedSource {
  /** The text of the compose file. */
  readonly File: string;
  /** Without it, the text can use no variables and no other files. */
  readonly Project?: StackProject;
  /** The names of the project's files that are merged over the text. */
  readonly Overrides?: readonly string[];
  /**
   * Set if a client has read the files from its disk. `Path` is the project's folder there, and
   * `Home` is the user's home folder. `Paths` are the sources of the bind mounts that the client
   * has already examined.
   */
  readonly Folder?: {
    readonly Path: string;
    readonly Home: string;
    readonly Paths?: readonly { readonly Source: string }[];
  };
}

export interface PastedProject {
  readonly file: StackFile;
  /** Remarks for the user, such as the parts of the file that have no effect. */
  readonly notes: readonly string[];
  /** The sources of bind mounts that no client has examined, with the project's files there. */
  readonly paths: readonly ProjectPath[];
  /** The services that are left out because of their profiles. */
  readonly inactive?: readonly string[] | undefined;
  /** The compose text to store with the stack. It contains no secret value. */
  readonly kept: string;
}

/**
 * Reads and checks the compose file. Its secrets and configs get their data from the project.
 * @param needs the services that will start; by default all
 * @throws FleetError invalid, usually with line and column, and never with a secret value
 */
export async function readProject(
  stack: string,
  source: PastedSource,
  needs?: Needs,
): Promise<PastedProject> {
  const { File: text, Project: project } = source;
  const { file, remarks, notes, inactive } = project
    ? await loadProject(stack, { ...source, Project: project, needs })
    : await loadTextAlone(stack, text, needs);
  const services = mapValues(file.services, (entry, name) => {
    const volumes = entry.volumes?.map((use) => withRealSource(name, use, source));
    return volumes ? { ...entry, volumes } : entry;
  });
  const paths = pastedPaths(
    file,
    remarks,
    project ?? { Variables: [], Files: [] },
    (path) => needsExamining(path, source),
  );
  return {
    file: { ...file, services },
    notes,
    ...(inactive ? { inactive } : {}),
    paths: paths.map((path) => ({ ...path, source: realPath(path.source, source) })),
    // If there are variables or files, the load has refused any secret's value in the text.
    kept: project && hasEntries(project) ? text : await withoutSecretValues(stack, text),
  };
}

/**
 * Whether the file has written this path as a relative one, or with `~`. The loader puts such paths
 * under a placeholder folder, and `asWritten` turns them back.
 */
const isRelative = (path: string): boolean => asWritten(path) !== path;

/** Moves a relative path from the placeholder folder into the client's folder, if there is one. */
function realPath(path: string, { Folder }: PastedSource): string {
  if (!Folder || !isRelative(path)) return path;
  return absolutePath(asWritten(path), { folder: Folder.Path, home: Folder.Home });
}

function withRealSource(service: string, use: VolumeUse, source: PastedSource): VolumeUse {
  if (use.type !== "bind" || !use.source || !isRelative(use.source)) return use;
  if (source.Folder || source.Project) return { ...use, source: realPath(use.source, source) };
  const path = asWritten(use.source);
  throw invalid(
    `service ${service}: a pasted file has no folder that ${path} could be in: write the whole path`,
  );
}

/** Whether the source of a bind mount must be looked up in the project, because no client has. */
function needsExamining(path: string, source: PastedSource): boolean {
  if (!source.Folder) return Boolean(source.Project);
  // A client examines no sockets and no paths with templates.
  if (isSpecialPath(path) || path.includes("{{")) return false;
  const examined = source.Folder.Paths;
  return examined?.every(({ Source }) => Source !== realPath(path, source)) ?? false;
}

async function loadTextAlone(stack: string, text: string, needs: Needs | undefined) {
  const loaded = await loadPasted(stack, text, { needs });
  return { ...loaded, notes: notesOf(loaded.remarks) };
}

type LoadRequest = PastedSource & { readonly needs: Needs | undefined };

async function loadProject(stack: string, source: LoadRequest & { Project: StackProject }) {
  const { Project: project } = source;
  // The first reading has no secret values, so its messages cannot quote any. Whatever differs in
  // the second reading comes from a secret value.
  const masked = await loadOnce(stack, source, maskedProject(project));
  const hasSecrets = [...project.Variables, ...project.Files].some((entry) => entry.Secret);
  const whole = hasSecrets
    ? await loadOnce(stack, source, project).catch(throwWithoutValues)
    : masked;
  // A client sends only the variables that are in use, so `.env` must not be made from them.
  const fileOf = (path: string) =>
    fileAt(source.Folder ? { ...project, Variables: [] } : project, path);
  const file = {
    ...whole.file,
    services: withSecretMarks(whole.file, masked.file),
    secrets: withContents("secret", whole.file, project, fileOf),
    configs: withContents("config", whole.file, project, fileOf),
  };
  // A note that only the second reading has may quote a secret, and so loses its values.
  const safeNotes = new Set(notesOf(masked.remarks));
  return {
    file,
    remarks: whole.remarks,
    inactive: whole.inactive,
    notes: notesOf(whole.remarks).map((note) => safeNotes.has(note) ? note : withoutValues(note))
      .map(asWritten),
  };
}

const invalid = (message: string) => new FleetError("invalid", message);

function throwWithoutValues(error: unknown): never {
  throw error instanceof FleetError ? invalid(withoutValues(error.message)) : error;
}

/** Loads the text and its overrides once, with the variables and files of `project`. */
async function loadOnce(
  stack: string,
  { File: text, Overrides = [], needs }: LoadRequest,
  project: StackProject,
): Promise<LoadedStack> {
  const overrides = Overrides.flatMap((name) => {
    const file = project.Files.find(({ Name }) => Name === name);
    return file ? [{ name, text: file.Value ?? "" }] : [];
  });
  const variables = new Map(project.Variables.map((variable) => [variable.Name, variable]));
  // Wrong uses of variables are collected, because only the finished load tells which ones count.
  const faults: { readonly path: Path; readonly message: string }[] = [];
  const loaded = await loadPasted(stack, text, {
    lookup: (name) =>
      variables.get(name)?.Value ?? (name === "COMPOSE_PROJECT_NAME" ? stack : undefined),
    needs,
    profiles: variables.get("COMPOSE_PROFILES")?.Value?.split(/\s*,\s*/) ?? [],
    readText: (path) => readProjectFile(project, path),
    onText(source, path, template) {
      const fault =
        variableFault(path, template, { variables, isKeptAsWritten: hasEntries(project) }) ??
          emptyLoginFault(path, template, (name) => variables.get(name)?.Value);
      if (!fault) return;
      faults.push({ path, message: asWritten(`${source.at(path)}: ${path.join(".")}: ${fault}`) });
    },
  }, overrides).catch((error) => {
    // A wrong variable is the likely cause of any later error.
    throw faults[0] ? invalid(faults[0].message) : error;
  });
  // A fault in a service that its profiles leave out does not count.
  const fault = faults.find(({ path: [section, name] }) =>
    section !== "services" || !loaded.inactive?.includes(String(name))
  );
  if (fault) throw invalid(fault.message);
  return loaded;
}

function readProjectFile(project: StackProject, path: string): Promise<string> {
  const isEnvFile = asWritten(path) === "./.env";
  if (isEnvFile && !project.Files.some(({ Name }) => Name === ".env")) {
    // The variables make up the missing `.env`. A bare name takes the variable's value, whichever
    // rules read the file.
    const names = new Set(project.Variables.map(({ Name }) => Name));
    return Promise.resolve([...names].join("\n"));
  }
  const found = fileAt(project, path);
  if (found) return Promise.resolve(found.Value!);
  return Promise.reject(new FleetError("not-found", "add it to the stack's files"));
}
