/** Turns the compose file of a request, with its variables and files, into the stack's objects. */
import { FleetError } from "../../base/errors.ts";
import { checkManagersKnow } from "../../core/control/manager_versions.ts";
import { slotsAtHome } from "../../core/data/home.ts";
import { nameOfPlace } from "../../core/data/reasons.ts";
import type { PlannedFile } from "../../core/stack/apply_plan.ts";
import { desiredStack } from "../../core/stack/desired.ts";
import { STACK_LABEL } from "../../core/stack/naming.ts";
import { packedSecrets } from "../../core/stack/packed_secrets.ts";
import type { PastedStack } from "../../core/stack/pasted.ts";
import type { PastedProject } from "../../core/stack/pasted_project.ts";
import { placedFile } from "../../core/stack/placed_file.ts";
import { planPaths } from "../../core/stack/project_paths.ts";
import type { PlannedBind, Surroundings } from "../../core/stack/project_paths.ts";
import { hasEntries } from "../../model/stack_project.ts";
import type { StackProject } from "../../model/stack_project.ts";
import { overlaps } from "../../model/task_data.ts";
import type { View } from "../../model/view.ts";
import type { Backend } from "../backend.ts";
import { IN_PROCESS } from "./compose_reader.ts";
import type { ComposeReader } from "./compose_reader.ts";
import { wholeProject } from "./kept_project.ts";

export interface ReadOptions {
  /** By default, the variables and files of the version `from`, or else of the newest. */
  readonly project?: StackProject | undefined;
  /** For a rollback, the version that gives the data of configs and the digests of images. */
  readonly from?: number | undefined;
  readonly reader?: ComposeReader | undefined;
}

interface ReadStack extends PastedStack {
  /** The secrets to create for mounted files that have changed. */
  readonly packed?: readonly PlannedFile[];
  /** Present if the text cannot be deployed again without it. */
  readonly project?: StackProject;
}

/** @throws FleetError invalid, usually with line and column */
export async function readStack(
  backend: Backend,
  { stack, text, reader = IN_PROCESS, ...given }: ReadOptions & { stack: string; text: string },
): Promise<ReadStack> {
  const { value: project } = await backend.read((view) => wholeProject(view, stack, given));
  if (!project) return await reader.readPasted(stack, text);
  const read = await reader.readProject(stack, text, project);
  if (!read.mounted && !hasEntries(project)) return read;
  // An older manager would show secret values, and deploy the kept file without its variables.
  await backend.read((view) =>
    checkManagersKnow(view, "kernel", "variables and files of stacks", 2)
  );
  return { ...await withPlaces(backend, read), project };
}

async function withPlaces(backend: Backend, read: PastedProject): Promise<ReadStack> {
  if (!read.mounted) return read;
  const [{ file, paths }, stack] = [read.mounted, read.desired.name];
  const { value: { around, secrets } } = await backend.read((view) => ({
    around: surroundings(view, stack),
    secrets: [...view.all("secret")].filter(({ Spec }) => Spec.Labels?.[STACK_LABEL] === stack),
  }));
  const binds = planPaths(file, paths, around);
  for (const bind of binds) checkNotForgotten(bind, binds, around);
  const { parts, packed } = await packedSecrets(binds, around, {
    list: async () => secrets,
    holds: async (id, data) => secrets.find(({ ID }) => ID === id)?.Spec.Data === data,
  });
  return {
    desired: desiredStack(stack, placedFile(file, binds, parts)),
    notes: [...read.notes, ...new Set(binds.flatMap(({ note }) => note ?? []))],
    packed,
  };
}

/** A new folder that nothing writes to would stay empty, so the person has forgotten a file. */
function checkNotForgotten(
  { service, path, source = "" }: PlannedBind,
  all: readonly PlannedBind[],
  { running, used }: Surroundings,
): void {
  if (!path.relative || path.state !== "missing") return;
  if (all.some((other) => !other.use.read_only && overlaps(other.path.source, path.source))) return;
  const mounts = running.flatMap((spec) => spec.TaskTemplate?.ContainerSpec?.Mounts ?? []);
  if (mounts.some(({ Source }) => Source === source)) return;
  if (used.some(({ Name }) => overlaps(Name, source))) return;
  throw new FleetError(
    "invalid",
    `service ${service} mounts ${path.relative}, which does not exist: add it to the stack's files`,
  );
}

function surroundings(view: View, stack: string): Surroundings {
  const used = [...view.all("volume")].flatMap((volume) =>
    volume.Places.filter(({ Shared }) => !Shared).map((place) => ({
      Name: volume.ID,
      Node: nameOfPlace(view, place),
      UsedAt: place.UsedAt ?? "",
      UsedBy: slotsAtHome(volume, place.NodeID),
    }))
  ).sort((a, b) => a.UsedAt > b.UsedAt ? -1 : 1);
  const running = [...view.all("service")].map(({ Spec }) => Spec);
  return { stack, nodes: [...view.all("node")], here: undefined, running, used };
}
