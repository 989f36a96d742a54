/** The last step of a plan: builds the call `stack.deploy` for the leader. */
import {
  bounded,
  bytesOf,
  MAX_VERSION_BYTES,
  type NewVersion,
} from "../../versions/core/keep_version.ts";
import { mayMountHosts } from "@/src/core/access/service_change.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { StackPlan } from "@/src/core/stack/plan/plan.ts";
import { rulesOf } from "@/src/core/stack/rules.ts";
import { hasEntries } from "@/src/model/stacks/stack_project.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import { refuseRepeat } from "../../images/core/undone_images.ts";
import type { Source, Version } from "../../records/model/stack.ts";
import type { CheckedPlan } from "./check_plan.ts";
import { appliedPlan } from "./complete_plan.ts";
import type { Draft } from "./draft_plan.ts";
import type { PlanInput } from "./plan_input.ts";
import { claimsVolumes } from "../../data/core/foreign_volumes.ts";
import { withOrigin } from "../../project_files/core/project_folder.ts";
import { baseOf } from "../../versions/core/files_origin.ts";
import { runsTheSame } from "../../versions/core/same_versions.ts";
import { editsOf } from "../../versions/core/undone_changes.ts";
import type { View } from "@/src/model/view.ts";
import type { DeployCall } from "../deploy_arguments.model.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";

/**
 * The version that the deployment adds to the history.
 * @throws FleetError invalid if it is too large; conflict if Git repeats a version that was undone
 */
export function newVersion(
  view: View,
  input: PlanInput,
  draft: Draft,
  { writes }: CheckedPlan,
  warnings: readonly string[],
): NewVersion {
  const { stack, request, person, parsed, base } = input;
  const content = versionContent(view, input, draft, warnings);
  // An unchanged checkout adds no version, so the project's folder stays the one that it had.
  const isIdleCheckout = request.Folder?.CheckedOut !== undefined && writes.length === 0;
  if (isIdleCheckout && draft.current && hasSameFiles(content, draft.current)) {
    return repeated(draft.current);
  }
  // The version records the node of the project's folder, and whether a restore may trust its
  // files.
  const version = withOrigin(view, content, {
    sent: request.Folder,
    base,
    rules: rulesOf(parsed.file),
    IsTrusted: mayMountHosts(view, person),
  });
  if (request.Repo) refuseRepeat(view, stack, version, writes);
  if (bytesOf(version) > MAX_VERSION_BYTES) {
    throw new FleetError("invalid", `the files of ${stack} are too large to keep: split the stack`);
  }
  return version;
}

/** The images, configs and secrets of `current` do not count, because the plan has compared them. */
function hasSameFiles(next: NewVersion, { Parts: _, ...current }: Version): boolean {
  return runsTheSame(current, next);
}

/** A version that adds nothing to `current`, so that the leader does not store it. */
function repeated(current: Version): NewVersion {
  const { File, Project, Overrides, Folder, Base } = current;
  return {
    File,
    ...(Project && { Project }),
    ...(Overrides && { Overrides }),
    ...(Folder && { Folder }),
    ...(Base && { Base }),
    Warnings: [],
    Output: "",
  };
}

function versionContent(
  view: View,
  input: PlanInput,
  draft: Draft,
  warnings: readonly string[],
): NewVersion {
  const { request } = input;
  const source = storedSource(input);
  // A request without a folder changes the stored file. Its version notes the last version that
  // came from the person's files as `Base`, so that a client can merge the change into them.
  const Base = request.Folder ? undefined : baseOf(view, draft.current, source);
  // `bounded` shortens the warnings and the output. `declared` has the file's own logins and
  // allowed addresses, and `paths.kept` the mounted paths with the secrets that hold their content.
  return bounded({
    ...source,
    ...(Base && { Base }),
    ...(request.FromEditor && { FromEditor: true }),
    ...draft.declared,
    ...(source.Folder?.Paths && { Folder: { ...source.Folder, Paths: draft.paths.kept } }),
    Warnings: [...request.Warnings ?? [], ...warnings],
    Output: request.Output ?? "",
  });
}

/**
 * The files as the version stores them. The compose file has no values of secrets, and `Project`,
 * which has the variables and the other files, is left out if nothing needs it.
 */
function storedSource({ source, parsed }: PlanInput): Source {
  const { Project, ...rest } = source;
  const stored = { ...rest, File: parsed.kept };
  const needsProject = Project && (hasEntries(Project) || parsed.paths.length > 0);
  return needsProject ? { ...stored, Project } : stored;
}

/** The arguments of `stack.deploy`. `plan/deploy_arguments.model.ts` explains each field. */
export function deployArguments(
  input: PlanInput,
  draft: Draft,
  checked: CheckedPlan,
  { author, version, freed }: Required<Pick<DeployCall, "author" | "version" | "freed">>,
): DeployCall {
  const { stack, request } = input;
  const { plan, home, originals } = checked;
  // The newest version starts again without going back, as after `fleet stack open`.
  const goesBack = input.rollbackTo !== undefined && request.From !== request.After;
  const args: DeployCall = {
    name: stack,
    author,
    ...(goesBack && { cause: "rollback" }),
    version,
    writes: checked.writes,
    freed,
    data: draft.paths.data,
    givenUp: checked.givenUp,
    ...(home && { home }),
    ...(claimsVolumes(request) && { claimsVolumes: true }),
    ...(Object.keys(originals).length > 0 && { originals }),
    // The leader refuses the call if another version was deployed since. 0 means that none has run.
    basedOn: draft.current?.Number ?? 0,
    services: awaitedServices(checked),
    others: unselectedServices(draft, plan),
    inactive: inactiveServices(input),
    job: deploymentSettings(request),
  };
  if (request.Folder) return args;
  // The request edits the stored file, so the leader notes which fields the person's files lack.
  return { ...args, edits: draft.current ? editsOf(appliedPlan(plan, request)) : {} };
}

/** `Held` is the constraint that keeps a service on its node during a takeover from Compose. */
function awaitedServices({ plan, takeoverConstraints }: CheckedPlan): DeployCall["services"] {
  return plan.services.map(({ name, step }) => {
    const Held = takeoverConstraints.get(name);
    return { Name: name, Changed: step !== "none", ...(Held !== undefined && { Held }) };
  });
}

/** The names of the file's services that this deployment leaves out. */
function unselectedServices({ desired }: Draft, plan: StackPlan): string[] {
  return desired.services.map(({ Name = "" }) => Name)
    .filter((name) => !plan.services.some((service) => service.name === name));
}

/** A client that sends one merged text has left these services out, and names them in its request. */
function inactiveServices({ stack, request, parsed }: PlanInput): string[] {
  const keys = [...parsed.inactive ?? [], ...request.Selection?.Inactive ?? []];
  return [...new Set(keys)].map((key) => stackService(stack, key));
}

function deploymentSettings(request: DeployRequest): NonNullable<DeployCall["job"]> {
  const { Goal, TimeoutMs, Takeover } = request;
  return {
    ...(Goal && { Goal }),
    ...(TimeoutMs && { TimeoutMs }),
    ...(Takeover && { FailsFast: true }),
  };
}
