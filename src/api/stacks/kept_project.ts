/** Stores a stack's variables and files in a secret that never changes. Versions name it. */
import { FleetError } from "../../base/errors.ts";
import { STACK_LABEL } from "../../core/stack/naming.ts";
import { decode } from "../../model/json.ts";
import { versionsOfStack } from "../../model/relations.ts";
import { StackProject } from "../../model/stack_project.ts";
import type { ProjectEntry } from "../../model/stack_project.ts";
import { deploymentResult, MAX_PROJECT_KIB, PROJECT_LABEL } from "../../model/stack_version.ts";
import type { View } from "../../model/view.ts";
import type { Backend } from "../backend.ts";
import { encoded } from "./planned_file.ts";
import { keptVersion } from "./versions.ts";

const MAX_ENTRIES = 500;
const MAX_NAME_CHARS = 200;

const storedProjects = (view: View, stack: string) =>
  [...view.all("secret")].map(({ Spec }) => Spec)
    .filter(({ Labels }) => Labels?.[STACK_LABEL] === stack && PROJECT_LABEL in Labels);

/** The project of a version, by default of the newest that ran. @throws FleetError not-found */
function keptProject(view: View, stack: string, wanted?: number): StackProject | undefined {
  const version = wanted === undefined
    ? versionsOfStack(view, stack).find(({ Spec }) => deploymentResult(Spec.Labels) !== "aborted")
    : keptVersion(view, stack, wanted);
  const name = version?.Spec.Labels?.[PROJECT_LABEL];
  if (name === undefined) return undefined;
  // Deployers can write the label, so only the stack's own secrets count.
  const data = storedProjects(view, stack).find(({ Name }) => Name === name)?.Data ?? "";
  try {
    const text = new TextDecoder().decode(Uint8Array.fromBase64(data));
    return decode(StackProject, JSON.parse(text), "project");
  } catch {
    throw new FleetError(
      "not-found",
      `the secret ${name} with the variables and files of ${stack} was removed or replaced: enter them again in the dashboard`,
    );
  }
}

/** A version's project without its secret values. @throws FleetError not-found */
export function shownProject(view: View, stack: string, wanted?: number): StackProject {
  const { Variables = [], Files = [] } = keptProject(view, stack, wanted) ?? {};
  const shown = (entry: ProjectEntry) => entry.Secret ? { Name: entry.Name, Secret: true } : entry;
  return { Variables: Variables.map(shown), Files: Files.map(shown) };
}

/**
 * The project of a deployment with all values. The version `from`, or else the newest, has those
 * that the request leaves out.
 * @throws FleetError invalid, not-found
 */
export function wholeProject(
  view: View,
  stack: string,
  { project, from }: { project?: StackProject | undefined; from?: number | undefined },
): StackProject | undefined {
  const given = project ?? keptProject(view, stack, from);
  if (!given) return undefined;
  checkNames(given);
  const isWhole = [...given.Variables, ...given.Files].every(({ Value }) => Value !== undefined);
  const kept = isWhole ? undefined : keptProject(view, stack, from);
  const filled = (kind: keyof StackProject) =>
    given[kind].map(({ Name, Value: sent, Secret: isMarked }) => {
      const old = sent === undefined ? kept?.[kind].find((one) => one.Name === Name) : undefined;
      const [Value, Secret] = [sent ?? old?.Value, Boolean(isMarked || old?.Secret)];
      if (Value === undefined || (Secret && Value === "")) bad(`${Name} has no value: enter one`);
      return { Name, Value, Secret };
    });
  const whole = { Variables: filled("Variables"), Files: filled("Files") };
  if (new TextEncoder().encode(JSON.stringify(whole)).length > MAX_PROJECT_KIB * 1024) {
    bad(`the variables and files have more than ${MAX_PROJECT_KIB} KiB: use fleet up or Git`);
  }
  return whole;
}

function checkNames({ Variables, Files }: StackProject): void {
  if (Variables.length + Files.length > MAX_ENTRIES) {
    bad(`a stack has at most ${MAX_ENTRIES} variables and files: use fleet up or Git`);
  }
  for (const { Name } of Variables) {
    if (!/^[\w.-]+$/.test(Name)) bad(`"${Name}" is no variable name: use letters, digits and _`);
  }
  for (const { Name } of Files) {
    if (Name === ".env") bad("the file .env is made of the variables: paste it there");
    if (Name.length > MAX_NAME_CHARS || /(^|\/)\.{0,2}(\/|$)|[\\\p{Cc}]/u.test(Name)) {
      bad(`"${Name}" is no path beside the compose file: write it like conf/site.conf`);
    }
  }
  for (const names of [Variables, Files].map((entries) => entries.map(({ Name }) => Name))) {
    const twice = names.find((name, i) =>
      names.indexOf(name) < i || names.some((other) => other.startsWith(`${name}/`))
    );
    if (twice !== undefined) bad(`the name ${twice} is used twice: change or remove one`);
  }
}

function bad(message: string): never {
  throw new FleetError("invalid", message);
}

/** Stores a project unless the cluster has it, and returns the name of its secret. */
export async function keepProject(
  backend: Backend,
  { stack, project }: { readonly stack: string; readonly project: StackProject },
  signal: AbortSignal,
): Promise<string> {
  const Data = encoded(JSON.stringify(project));
  const { value: stored } = await backend.read((view) => storedProjects(view, stack));
  const same = stored.find((one) => one.Data === Data);
  if (same) return same.Name!;
  const last = Math.max(0, ...stored.map(({ Name = "" }) => Number(Name.split(".").at(-1)) || 0));
  const Name = `${stack}.env.${last + 1}`;
  const Labels = { [STACK_LABEL]: stack, [PROJECT_LABEL]: Name };
  await backend.call("secret.create", { spec: { Name, Labels, Data } }, signal);
  return Name;
}
