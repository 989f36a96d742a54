/**
 * The first half of a plan: converts the parsed compose file into specs, and compares them with the
 * cluster. It asks no registry and no node, so the images are not resolved yet.
 */
import { withStoredValues } from "@/src/model/access/restored_values.ts";
import { type DesiredStack, desiredStack } from "@/src/core/stack/convert/desired.ts";
import { type ObservedStack, planStack, type StackPlan } from "@/src/core/stack/plan/plan.ts";
import { usedFiles } from "@/src/core/stack/plan/references.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { partOf } from "@/src/model/project_files/packed_files.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import { REPO_LABEL } from "@/src/model/stacks/repo_names.ts";
import type { View } from "@/src/model/view.ts";
import type { Renewal } from "../../data/core/anonymous_volumes.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import { unknownService } from "../../request/unknown_service.model.ts";
import { withLastProxies } from "./planned_proxies.ts";
import { earlierImages, type ImageHistory, lastImages } from "../../images/core/image_history.ts";
import type { Version } from "../../records/model/stack.ts";
import { FirstNodes } from "../../placement/core/first_nodes.ts";
import { withMachines } from "../../placement/core/machine_ties.ts";
import { withAvoided } from "../../placement/taken_ports.model.ts";
import { plannedFile } from "./planned_files.ts";
import { type Asked, maybeSealed } from "./sealed_draft.ts";
import { selected } from "./selection.ts";
import {
  type FilesPlan,
  withCopies,
  withoutReplacedSecrets,
  withoutReplacements,
} from "./spared_files.ts";
import type { PlannedFile } from "../../writes/core/writes.ts";
import { observe } from "./observe_stack.ts";
import type { PlanInput } from "./plan_input.ts";
import { lostFile } from "../../project_files/core/kept_paths.ts";
import { type PlacedPaths, placePaths } from "../../project_files/core/place_paths.ts";
import { protectionField } from "../../protection/core/version_fields.ts";
import { openedDomains } from "../../protection/core/opened_domains.ts";
import { declaredGuards } from "../../protection/core/declaring_versions.ts";
import { replayedSpecs, withStackGuards } from "../../protection/model/stack_guards.ts";
import type { Protected } from "../../protection/model/routing.ts";
import { currentVersion } from "../../versions/core/history.ts";
import { plannedStandby } from "../../standby/core/file_standby.ts";

export interface Draft extends ImageHistory {
  /** The objects that the whole file asks for. */
  readonly desired: DesiredStack;
  /** For the new version: the file's standby, and the guards that it declares. */
  readonly declared: Pick<Version, "Protection" | "Standby">;
  /**
   * The project's files and folders that the services mount. Each is either mounted on a node, or
   * packed into secrets so that any node can get it.
   */
  readonly paths: PlacedPaths;
  /** The secrets and configs, each with what the deployment does to it. */
  readonly files: readonly PlannedFile[];
  /** The plan for the whole file. */
  readonly whole: StackPlan;
  /** The plan for the selected services. */
  readonly plan: StackPlan;
  /** The stack's newest version that has run. */
  readonly current: Version | undefined;
  /** What the deployment does to the app's standby, as lines of the plan. */
  readonly standbyLines?: readonly string[];
  /** Warnings for the person. */
  readonly notes: readonly string[];
  /**
   * A sentence if the deployment ends logins or allowed addresses with a service, and its
   * new domains have none. The deployment then needs the person's consent.
   */
  readonly opening?: string | undefined;
  /** The services that get new anonymous volumes. */
  readonly renewal?: Renewal | undefined;
}

/** The part of a draft that does not depend on the selection of services. */
type WholeDraft = Omit<Draft, "plan" | "current" | "notes" | "opening" | "renewal">;

interface DraftOptions {
  readonly nowMs: number;
  /** A random text that makes the names of new objects unique. */
  readonly mark: string;
}

/** @throws FleetError invalid, conflict, not-found */
export function draftPlan(view: View, input: PlanInput, { nowMs, mark }: DraftOptions): Draft {
  const { stack, request, parsed, base } = input;
  const isAble = canRunProject(view, input, nowMs);
  const placed = placePaths(view, stack, parsed, { Folder: request.Folder, base, isAble });
  const asked = maybeSealed(view, request, {
    objects: desiredStack(stack, placed.file),
    paths: placed,
    // Undefined only for a request without a folder, which may not take over other stacks' files.
    contents: request.Folder && (request.Folder.Contents ?? {}),
  });
  const { objects: asInFile, paths } = asked;
  const filesPlan = planFiles(view, input, asked, mark);
  const { files } = filesPlan;
  const observed = observe(view, input, files);

  // The file's specs get three additions. First, a service that uses its machine's paths or devices
  // is tied to a node by a label. `hereId` is the node with the project's folder.
  const hereId = request.Folder?.Node;
  const tied = withMachines(view, stack, filesPlan.services, { hereId, isAble });
  // Second, the services keep their guards for Traefik and Caddy.
  const guarded = withKeptSettings(view, input, tied.services, observed);
  // Third, they keep their proxy variables, such as `HTTP_PROXY`.
  const services = withLastProxies(view, stack, guarded.map(({ spec }) => spec));
  if (base) checkNamedCopies(view, base, services, paths);

  const desired = { ...asInFile, services, files };
  const repoLabel = request.Repo ? { [REPO_LABEL]: request.Repo } : {};
  const whole = planStack(desired, observed, request.Resolve ?? "changed", repoLabel);
  const ran = lastImages(view, stack);
  const earlier = earlierImages(view, stack);
  const standby = plannedStandby(view, stack, { file: parsed.file, person: input.person });
  const declared = { ...protectionField(asInFile.services), ...standby.field };
  const wholeDraft = { desired, declared, paths, files, observed, whole, ran, earlier };
  if (request.Run) {
    return { ...oneOffDraft(stack, request.Run.Service, wholeDraft), notes: filesPlan.notes };
  }

  const plan = request.Selection ? selected(whole, observed, stack, request.Selection) : whole;
  const protectionNotes = guarded
    .filter(({ spec }) => plan.services.some(({ name }) => name === spec.Name))
    .flatMap(({ notes }) => notes);
  return {
    ...wholeDraft,
    plan,
    files: knownFiles(files, plan, request),
    current: currentVersion(view, stack),
    standbyLines: standby.lines,
    notes: [...filesPlan.notes, ...tied.notes, ...protectionNotes, ...standby.warnings],
    opening: openedDomains(view, stack, {
      inFile: services,
      deployed: plan.services.map(({ spec }) => spec),
    }),
    renewal: volumeRenewal(input, mark),
  };
}

/**
 * Returns a test whether a node can run the project. The answer is computed at the first call,
 * because only a project that is on no node needs it, to choose the node of its folders.
 */
function canRunProject(view: View, input: PlanInput, nowMs: number): (node: Node) => boolean {
  const { stack, parsed, takenPorts = new Map() } = input;
  let ableIds: readonly string[] | undefined;
  return (node) => {
    ableIds ??= new FirstNodes(view, nowMs)
      .ableNodeIds(desiredStack(stack, parsed.file).services, takenPorts);
    return ableIds.includes(node.ID);
  };
}

/** Plans the secrets and configs, including the secrets that carry the project's own files. */
function planFiles(
  view: View,
  { stack, request, person, rollbackTo }: PlanInput,
  { objects: asInFile, paths, contents }: Asked,
  mark: string,
): FilesPlan {
  const options = { stack, person, from: rollbackTo, contents };
  const plan = withoutReplacedSecrets(view, {
    files: [...asInFile.files.map((file) => plannedFile(view, file, options)), ...paths.packed],
    services: asInFile.services,
    notes: paths.notes,
  });
  // Neither `fleet compose run` nor `--no-recreate` may change the files of running services.
  if (request.Run) return withCopies(plan, `${stack}_run-${mark}`);
  return request.Selection?.NoRecreate ? withoutReplacements(view, plan) : plan;
}

/**
 * Adds what a file does not say: the nodes at which a service's ports are taken, and the guards
 * that stay from before.
 */
function withKeptSettings(
  view: View,
  { stack, request, person, rollbackTo, takenPorts = new Map() }: PlanInput,
  specs: readonly ServiceSpec[],
  observed: ObservedStack,
): Protected[] {
  const revealed = specs.map((written) => {
    const spec = withAvoided(view, written, takenPorts);
    const running = observed.services.find(({ Spec }) => Spec.Name === spec.Name);
    // A stack without a version gets a file that is written from its services, with placeholders
    // for secret values. This puts the running service's values back.
    return running ? withStoredValues(spec, running.Spec) : spec;
  });
  const declared = declaredGuards(view, stack, request.Folder?.Path);
  if (rollbackTo) return replayedSpecs(view, stack, revealed, declared);
  return withStackGuards(view, stack, revealed, {
    removable: (_, source) => declared(source.Name!),
    person,
  });
}

/** The draft for `fleet compose run`: only the service `key`, with the files that it uses. */
function oneOffDraft(stack: string, key: string, draft: WholeDraft): Omit<Draft, "notes"> {
  const services = draft.whole.services.filter(({ name }) => name === stackService(stack, key));
  if (services.length === 0) {
    throw unknownService(key, draft.whole.services.map(({ name }) => name.slice(stack.length + 1)));
  }
  const plan = { ...draft.whole, services, gone: [] };
  return {
    ...draft,
    files: usedFiles(draft.files, [services[0]!.spec]),
    // The person's rights are checked for `whole`. No version stores this file, so the file's other
    // services need no check.
    whole: plan,
    plan,
    current: undefined,
  };
}

/**
 * The secrets and configs that the plan can handle. If the person has named services, the client
 * has read only the files of these, so the others are left out unless their data is known.
 */
function knownFiles(
  files: readonly PlannedFile[],
  plan: StackPlan,
  { Selection }: DeployRequest,
): readonly PlannedFile[] {
  if (!Selection?.Services.length) return files;
  const used = usedFiles(files, plan.services.map(({ spec }) => spec));
  return files.filter((file) =>
    file.data !== undefined || file.entry.driver || used.includes(file)
  );
}

function volumeRenewal(
  { stack, request: { Selection } }: PlanInput,
  mark: string,
): Renewal | undefined {
  if (!Selection?.RenewVolumes) return undefined;
  const services = Selection.Services.map((key) => stackService(stack, key));
  return { services, mark };
}

/**
 * Checks an edit or a rollback of a compose file that itself names the secrets with the project's
 * files. Such a name may stand for other data by now.
 * @throws FleetError if somebody has replaced such a secret since the version `base`
 */
function checkNamedCopies(
  view: View,
  base: Version,
  specs: readonly ServiceSpec[],
  paths: PlacedPaths,
): void {
  const currentSecrets = paths.kept.flatMap(({ Parts }) => Parts);
  for (const spec of specs) {
    for (const { SecretName = "", File } of spec.TaskTemplate?.ContainerSpec?.Secrets ?? []) {
      // `target` is the mount's path in the container, and undefined for an ordinary secret.
      const target = partOf(File?.Name)?.target;
      const secret = view.byName("secret", SecretName);
      if (target === undefined || currentSecrets.includes(SecretName) || !secret) continue;
      // If the version has not recorded the secret's id, the secret's age must tell.
      const recorded = base.Parts?.Files.find(({ Name }) => Name === SecretName);
      const isReplaced = recorded ? recorded.ID !== secret.ID : secret.CreatedAt > base.Time;
      if (isReplaced) throw lostFile(base, target);
    }
  }
}
