/**
 * Plans a clone with the person's rights, in a transaction that is thrown away. So every refusal
 * comes before anything is copied.
 */
import { FleetError, withCause } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { checkStack } from "@/src/core/access/changes.ts";
import { nextTaskOf, serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import { fitOfTasks, misfitText } from "@/src/core/scheduler/fit.ts";
import { whyNotSealable } from "@/src/core/stack/seal/host_needs.ts";
import { checkStackName } from "@/src/core/stack/naming.ts";
import type { StackState } from "@/src/features/backups/records/model/stack_backup.ts";
import {
  nodesForBackups,
  repositoryAccess,
} from "@/src/features/backups/repository/core/repository_access.ts";
import { checkOwnData } from "@/src/features/backups/restore/core/restore_rights.ts";
import {
  isRestricted,
  rehearseServices,
} from "@/src/features/backups/restore/core/stack_rehearsal.ts";
import { markClone } from "@/src/features/stacks/records/core/clone_records.ts";
import { storedStack } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { servicesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { rehearsal } from "@/src/features/volumes/jobs/core/rehearsal.ts";
import type { Person } from "@/src/model/access/person.ts";
import { plainVolumes } from "@/src/model/data/plain_volumes.ts";
import { commonMounts, dataTitle, overlaps } from "@/src/model/data/task_data.ts";
import { isReplica } from "@/src/model/data/volume_backup.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { replicasOf } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { type Clone, ownDataName } from "@/src/model/stacks/clone.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import { takesWork } from "@/src/model/nodes/working_nodes.ts";
import type { View } from "@/src/model/view.ts";
import {
  cannotClone,
  type CloneDraft,
  type PartGroup,
  type UnplacedPart,
} from "../../records/model/clone_draft.ts";
import { checkNameIsFree, ownNames } from "../../records/clone_names.core.ts";
import type { CloneSource, SourcePart } from "./clone_sources.ts";
import { partName, stateOfClone } from "./clone_state.ts";

/** What a task is taken to need if it reserves less, and the original does not run. */
const LEAST_TASK_BYTES = 32 * 1024 * 1024;
/** The most nodes that are asked whether they can take one group. */
const MAX_CANDIDATES = 10;

export interface DraftRequest {
  readonly name: string;
  readonly source: CloneSource;
  /** The keys of the services to leave out. */
  readonly without?: readonly string[] | undefined;
  readonly isOpen?: boolean | undefined;
  readonly isProof?: boolean | undefined;
  /** Undefined if the request comes from no account. It then has all rights. */
  readonly person: Person | undefined;
  readonly nowMs: number;
}

/** @throws FleetError invalid, forbidden, conflict; some have the fact `cannotClone` */
export function draftClone(view: View, request: DraftRequest): CloneDraft {
  const { name, source, person, nowMs } = request;
  checkRequest(view, request);
  const specs = chosenServices(request);
  const parts = neededParts(source, specs);
  if (isRestricted(person)) {
    for (const { Name } of parts) checkOwnData(view, person, source.stack, Name, "copy");
  }
  const clone = cloneOf(request, parts);
  const { tx: marked } = rehearsal(view, nowMs);
  markClone(marked, clone);
  const { state, notes } = stateOfClone(marked, clone, source.state);
  const record = { Stack: name, State: state, Parts: [], LeftOut: [] };
  const { after, specs: created } = rehearseServices(marked, { name, record, person, nowMs });

  const names = ownNames(clone, state.Services);
  const placing = { view, after, clone, source, state };
  const groups = groupsOf(parts).map((group, _, all) => placedGroup(placing, group, all.length));
  const copied = groups.flatMap((group) => group.parts.map(({ Name }) => Name));
  const Plain = Object.fromEntries(created.map(({ Name, Labels }) => [Name, plainVolumes(Labels)]));
  return {
    clone,
    groups,
    names: [...new Set([...names, ...copied])].sort(),
    serviceIds: specs.flatMap(({ Name = "" }) => view.byName("service", Name)?.ID ?? []),
    ...(source.backup !== undefined && { access: repositoryAccess(view) }),
    job: {
      ...(isRestricted(person) && { Plain }),
      ...(source.guessedPast && { GuessedPast: source.guessedPast }),
    },
    warnings: [...source.warnings, ...emptyDataWarnings(names, copied), ...notes],
  };
}

function checkRequest(view: View, { name, source: { stack }, person }: DraftRequest): void {
  checkStackName(name);
  if (person) checkStack(person, name);
  const original = storedStack(view, stack)?.Clone?.Of;
  if (original !== undefined) {
    throw new FleetError("invalid", `${stack} is a clone itself: clone ${original} instead`);
  }
  checkNameIsFree(view, name, stack);
}

/** @throws FleetError invalid for an unknown key; conflict for a service that cannot be sealed */
function chosenServices(
  { source: { stack, state }, without = [], isProof }: DraftRequest,
): ServiceSpec[] {
  const keyOf = ({ Name = "" }: ServiceSpec) => Name.slice(stack.length + 1);
  const leftOut = without.map((key) => stackService(stack, key));
  const unknown = without.find((_, i) => !state.Services.some(({ Name }) => Name === leftOut[i]));
  if (unknown !== undefined) {
    const keys = state.Services.map(keyOf).join(", ");
    throw new FleetError("invalid", `${stack} has no service ${unknown}: choose from ${keys}`);
  }
  const specs = state.Services.filter(({ Name = "" }) => !leftOut.includes(Name));
  if (specs.length === 0) {
    throw new FleetError("invalid", `--without leaves no service of ${stack}: keep at least one`);
  }
  const unsealable = specs.filter((spec) => whyNotSealable(spec) !== undefined);
  if (unsealable.length === 0) return specs;
  const reasons = unsealable.map((spec) => `${keyOf(spec)} ${whyNotSealable(spec)}`).join(", and ");
  const flags = unsealable.map((spec) => `--without ${shellWord(keyOf(spec))}`).join(" ");
  const mayLeaveOut = !isProof && unsealable.length < specs.length;
  const wayOut = mayLeaveOut ? `: leave that out with ${flags}` : "";
  throw cannotClone("service", `${stack} cannot be sealed, because ${reasons}${wayOut}`);
}

/** A backup's project files count only if a service mounts them in place. */
function neededParts({ parts, state }: CloneSource, specs: readonly ServiceSpec[]): SourcePart[] {
  const isLeftOut = (slot: string): boolean =>
    state.Services.some((spec) => spec.Name === serviceOfSlot(slot) && !specs.includes(spec));
  const mounted = specs.flatMap(({ TaskTemplate }) => commonMounts(TaskTemplate));
  return parts.flatMap((part) => {
    const Slots = part.Slots.filter((slot) => !isLeftOut(slot));
    const isMounted = mounted.some(({ name }) => overlaps(name, part.Name));
    return Slots.length > 0 || isMounted ? { ...part, Slots } : [];
  });
}

function cloneOf(request: DraftRequest, parts: readonly SourcePart[]): Clone {
  const { name, source, without = [], isOpen, isProof } = request;
  return {
    Name: name,
    Of: source.stack,
    At: source.at,
    Copied: [...new Set(parts.map(({ Name }) => Name))].sort(),
    ...(source.backup !== undefined && { Backup: source.backup }),
    ...(without.length > 0 && { Without: without }),
    ...(isOpen && { IsOpen: true }),
    ...(isProof && { IsProof: true }),
  };
}

/** Each node has saved one snapshot. A part without slots joins the first group that has some. */
function groupsOf(parts: readonly SourcePart[]): SourcePart[][] {
  const withSlots = parts.filter(({ Slots }) => Slots.length > 0);
  const keyOf = (part: SourcePart) => part.Snapshot ?? part.nodeId;
  const keys = new Set(withSlots.map(keyOf));
  const [firstKey] = keys;
  const groupKey = (part: SourcePart) =>
    part.Snapshot === undefined || keys.has(keyOf(part)) ? keyOf(part) : firstKey;
  return parts.length > 0 ? [...Map.groupBy(parts, groupKey).values()] : [[]];
}

interface Placing {
  readonly view: View;
  /** The cluster with the clone's services. */
  readonly after: View;
  readonly clone: Clone;
  readonly source: CloneSource;
  /** What the clone runs. */
  readonly state: StackState;
}

/** @throws FleetError conflict if no node can run the group's services */
function placedGroup(placing: Placing, group: readonly SourcePart[], groups: number): PartGroup {
  const { view, after, clone, source, state } = placing;
  const parts = group.map(({ nodeId: _, ...part }): UnplacedPart => ({
    ...part,
    Name: partName(clone, source.state, part.Name),
    SavedAs: part.Name,
    Slots: part.Slots.map((slot) => ownDataName(clone, slot)),
  }));
  const homeId = group[0]?.nodeId;
  const isAlone = groups === 1;
  const slots = isAlone
    ? state.Services.map(({ Name }) => `${Name}.1`)
    : parts.flatMap(({ Slots }) => Slots);
  const tasks = slots.flatMap((slot) => nextTaskOf(after, slot) ?? []);
  const mustStay = homeId !== undefined && mustStayOnNode(placing, parts, isAlone);
  const nodes = usableNodes(view, source).filter(({ ID }) => !mustStay || ID === homeId)
    .sort((a, b) => Number(b.ID === homeId) - Number(a.ID === homeId));
  const fits = nodes.map((node) => fitOfTasks(after, tasks, node));
  const fitting = nodes.filter((_, i) => fits[i]!.fits).slice(0, MAX_CANDIDATES);
  if (fitting.length === 0) {
    const [misfit] = fits.filter((fit) => !fit.fits);
    const reason = misfit ? misfitText(misfit) : "see fleet node ls";
    throw cannotClone(
      "node",
      withCause(`no ready and active machine can run ${clone.Name}`, reason),
    );
  }
  const specs = state.Services
    .filter(({ Name }) => slots.some((slot) => serviceOfSlot(slot) === Name));
  return {
    parts,
    candidates: fitting.map((node) => ({
      id: node.ID,
      name: nodeName(node),
      memoryBytes: node.Description?.Resources?.MemoryBytes ?? 0,
    })),
    measuredOn: nodesRunning(view, source.stack).filter((id) => isAlone || id === homeId),
    leastMemoryBytes: specs.reduce((sum, spec) => sum + leastMemoryOf(spec), 0),
  };
}

/**
 * Only a node's own copies can share a moment with other nodes, and set-aside data is not sent. A
 * global service's data belongs to its node, and so does what the clone reads of the original's.
 */
function mustStayOnNode(
  { clone, state }: Placing,
  parts: readonly UnplacedPart[],
  isAlone: boolean,
): boolean {
  if (parts.some(({ Time, From }) => Time !== undefined || (From && !isAlone))) return true;
  if (parts.some(({ Slots }) => !Slots.every(isReplica))) return true;
  return state.Services.flatMap(({ TaskTemplate }) => commonMounts(TaskTemplate))
    .some(({ name }) => ownDataName(clone, name) !== name);
}

function usableNodes(view: View, { backup }: CloneSource): Node[] {
  const nodes = backup === undefined ? [...view.all("node")] : nodesForBackups(view);
  return nodes
    .filter((node) => takesWork(node))
    .filter(({ Spec }) => (Spec.Availability ?? "active") === "active")
    .sort((a, b) => nodeName(a) < nodeName(b) ? -1 : 1);
}

function nodesRunning(view: View, stack: string): string[] {
  const tasks = servicesOf(view, stack).flatMap(({ ID }) => [...view.tasksOfService(ID)]);
  const running = tasks.filter(({ Status }) => Status.State === "running");
  return [...new Set(running.flatMap(({ NodeID }) => NodeID ?? []))];
}

function leastMemoryOf(spec: ServiceSpec): number {
  const reserved = spec.TaskTemplate?.Resources?.Reservations?.MemoryBytes ?? 0;
  return Math.max(reserved, LEAST_TASK_BYTES) * (spec.Mode?.Replicated ? replicasOf(spec) : 1);
}

function emptyDataWarnings(names: readonly string[], copied: readonly string[]): string[] {
  return names.filter((name) => !copied.some((other) => overlaps(name, other)))
    .map((name) =>
      `${dataTitle(name)} begins empty, because the source has no files of it to copy`
    );
}
