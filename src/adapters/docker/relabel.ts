/**
 * Gives a volume other labels. The engine cannot change labels, so the volume is made anew under
 * its name. Its folder waits in a second volume meanwhile, and keeps its birth time. That holder is
 * also the journal: it has the new labels, and no prune of anonymous volumes removes it.
 */
import { dirname } from "node:path";
import { abortable } from "../../base/abortable.ts";
import { ANONYMOUS_LABEL } from "../../model/stacks/compose_labels.ts";
import { syncDirectory } from "../host/replace_file.ts";
import {
  type EngineApi,
  engineCall,
  engineFind,
  engineGet,
  engineJson,
  filtersQuery,
} from "./engine.ts";
import { EngineError } from "./engine_error.ts";
import type { ListedContainer } from "./inspection.ts";
import { LABEL } from "./labels.ts";
import { hasInheritedLabels } from "./strays.ts";
import type { VolumeSettings } from "./volume_check.ts";

type Labels = Readonly<Record<string, string>>;

/** Label of a holder: the inode of the folder that it holds for the volume. */
const HOLDS_LABEL = "io.fleet.holds";
const HOLDER_ENDING = ".fleet-relabel";
/** A caller's signal does not cancel a relabelling, because it must not stop halfway. */
const TIMEOUT_MS = 60_000;
const MAX_REMEMBERED = 1_000;

interface Found extends VolumeSettings {
  readonly Name: string;
  readonly Mountpoint: string;
}

interface Work {
  /** Resolves when all queued steps have ended. */
  last: Promise<unknown>;
  /** False until the engine is known to have no holder. */
  isClean: boolean;
  /** The names of the last volumes whose folders have been away, newest last. */
  readonly moved: { readonly name: string }[];
}
const WORK = new WeakMap<EngineApi, Work>();

function workOf(engine: EngineApi): Work {
  if (!WORK.has(engine)) WORK.set(engine, { last: Promise.resolve(), isClean: false, moved: [] });
  return WORK.get(engine)!;
}

/** The labels of a volume that `docker volume prune` spares. */
export function lastingLabels(labels: Labels | null | undefined): Labels {
  const { [ANONYMOUS_LABEL]: _, [HOLDS_LABEL]: __, ...rest } = labels ?? {};
  return rest;
}

/** Runs `step` while every volume's folder is in its place, also after an interruption. */
export function whileInPlace<T>(engine: EngineApi, step: () => Promise<T>): Promise<T> {
  const work = workOf(engine);
  const result = work.last.then(async () => {
    if (!work.isClean) await returnAll(engine);
    return await step();
  });
  work.last = result.catch(() => {});
  return result;
}

/** Resolves once every volume's folder is in its place. */
export const inPlace = (engine: EngineApi, signal?: AbortSignal): Promise<void> =>
  abortable(whileInPlace(engine, () => Promise.resolve()), signal);

/** Returns a function that tells whether one of the folders has been away since this call. */
export function watchFolders(engine: EngineApi, names: readonly string[]): () => boolean {
  const newest = () => workOf(engine).moved.findLast(({ name }) => names.includes(name));
  const before = newest();
  return () => newest() !== before;
}

/**
 * Adds labels to a volume, and removes the engine's mark of an anonymous one. Does nothing while a
 * container refers to the volume, unless it is an ended task and `removesTasks` is set. Volumes
 * with a driver or options stay as they are: no prune removes them.
 * @param own the id of a task whose container can go although it has not started
 */
export function relabel(
  engine: EngineApi,
  name: string,
  { add = {}, removesTasks = false, own, onRemoved }: {
    readonly add?: Labels;
    readonly removesTasks?: boolean;
    readonly own?: string;
    readonly onRemoved?: (containerId: string) => void;
  } = {},
): Promise<void> {
  return whileInPlace(engine, async () => {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const volume = await engineFind<Found>(engine, pathOf(name), signal);
    const inode = volume && needsLabels(volume, add) ? inodeOf(volume.Mountpoint) : undefined;
    if (!volume || inode === undefined) return;
    const query = `/containers/json?all=1&${filtersQuery({ volume: [name] })}`;
    const users = await engineGet<ListedContainer[]>(engine, query, signal);
    const canGo = ({ State, Labels }: ListedContainer) =>
      removesTasks && Labels?.[LABEL.owner] !== undefined &&
      (State === "exited" || State === "created" && Labels[LABEL.taskId] === own);
    for (const user of users) {
      if (!canGo(user) || await hasInheritedLabels(engine, user, signal)) return;
    }
    const work = workOf(engine);
    work.isClean = false;
    const labels = { ...lastingLabels(volume.Labels), ...add };
    try {
      const holding = { ...labels, [HOLDS_LABEL]: inode };
      const holder = await create(engine, `${name}${HOLDER_ENDING}`, holding, signal);
      if (holder.Labels?.[HOLDS_LABEL] !== inode) return;
      for (const { Id } of users) {
        // With `v=true`, the container for which the engine made the volume would take it along.
        await remove(engine, `/containers/${Id}`, signal);
        onRemoved?.(Id);
      }
      work.moved.push({ name });
      work.moved.splice(0, work.moved.length - MAX_REMEMBERED);
      moveFolder(volume, holder);
      await remove(engine, pathOf(name), signal);
    } finally {
      await returnAll(engine);
    }
  });
}

function needsLabels({ Driver, Options, Labels }: Found, add: Labels): boolean {
  return Driver === "local" && Object.keys(Options ?? {}).length === 0 &&
    (Labels?.[ANONYMOUS_LABEL] !== undefined ||
      Object.entries(add).some(([key, value]) => Labels?.[key] !== value));
}

/** Gives each holder's folder back, and creates its volume if that is gone. */
async function returnAll(engine: EngineApi): Promise<void> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const query = `/volumes?${filtersQuery({ label: [HOLDS_LABEL] })}`;
  const { Volumes } = await engineGet<{ Volumes: Found[] | null }>(engine, query, signal);
  for (const holder of Volumes ?? []) {
    const held = holder.Labels?.[HOLDS_LABEL];
    if (held === undefined || !holder.Name.endsWith(HOLDER_ENDING)) continue;
    if (inodeOf(holder.Mountpoint) === held) {
      const name = holder.Name.slice(0, -HOLDER_ENDING.length);
      const volume = await create(engine, name, lastingLabels(holder.Labels), signal);
      // A person has filled the volume while no agent ran. Both stay.
      if (!isVacant(volume.Mountpoint)) continue;
      moveFolder(holder, volume);
    }
    if (isVacant(holder.Mountpoint)) await remove(engine, pathOf(holder.Name), signal);
  }
  workOf(engine).isClean = true;
}

/** The rename replaces only an empty folder. */
function moveFolder(from: Found, to: Found): void {
  Deno.renameSync(from.Mountpoint, to.Mountpoint);
  for (const { Mountpoint } of [to, from]) syncDirectory(dirname(Mountpoint));
}

/** Undefined if the folder is missing, or is a link or a mount point that a person has made. */
function inodeOf(folder: string): string | undefined {
  try {
    const { isDirectory, ino, dev } = Deno.lstatSync(folder);
    return isDirectory && dev === Deno.statSync(dirname(folder)).dev ? String(ino) : undefined;
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  }
}

function isVacant(folder: string): boolean {
  try {
    for (const _ of Deno.readDirSync(folder)) return false;
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  }
  return true;
}

const pathOf = (name: string): string => `/volumes/${encodeURIComponent(name)}`;

const create = (engine: EngineApi, Name: string, Labels: Labels, signal: AbortSignal) =>
  engineJson<Found>(engine, "POST", "/volumes/create", {
    body: { Name, Driver: "local", Labels },
    signal,
  });

/** Ignores an object that is gone, or that has come into use. */
async function remove(engine: EngineApi, path: string, signal: AbortSignal): Promise<void> {
  await engineCall(engine, "DELETE", path, { signal }).catch((error: unknown) => {
    if (!(error instanceof EngineError && [404, 409].includes(error.status))) throw error;
  });
}
