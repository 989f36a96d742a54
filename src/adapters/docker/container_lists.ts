/**
 * Short lists of containers. With containerd's image store, the engine looks up the image of every
 * container that it lists, which takes milliseconds each. A filter skips that work, but no filter
 * can exclude containers.
 */
import { abortable } from "../../base/abortable.ts";
import { type EngineApi, engineGet, filtersQuery } from "./engine.ts";
import { engineRoot } from "./event_stream.ts";
import type { ListedContainer } from "./inspection.ts";

/** The most ids in one request, whose URL has a limited length. */
const MAX_IDS = 200;
/** When a sieve has dropped this many containers, it begins anew with the present ones. */
const MAX_DROPPED = 5_000;

export interface ListQuery {
  /** Whether stopped containers count too. */
  readonly all: boolean;
  /** The engine's filters. */
  readonly filters?: Readonly<Record<string, readonly string[]>>;
}

/** The containers that match, newest first. */
export function listContainers(
  engine: EngineApi,
  { all, filters }: ListQuery,
  signal: AbortSignal,
): Promise<ListedContainer[]> {
  const path = `/containers/json?all=${all}${filters ? `&${filtersQuery(filters)}` : ""}`;
  return engineGet(engine, path, signal);
}

/** The matching containers that have one of the ids, newest first. */
export async function listAmong(
  engine: EngineApi,
  ids: ReadonlySet<string>,
  query: ListQuery,
  signal: AbortSignal,
): Promise<ListedContainer[]> {
  if (ids.size === 0) return [];
  const filters = { ...query.filters, ...(ids.size <= MAX_IDS && { id: [...ids] }) };
  const listed = await listContainers(engine, { all: query.all, filters }, signal);
  return listed.filter(({ Id }) => ids.has(Id));
}

/**
 * The matching containers that have none of the ids, newest first. The engine's folder says which
 * other containers exist now, and the engine gives their state. The folder counts only if it has
 * one of the known containers, because the engine can be on another machine.
 */
export async function listExcept(
  engine: EngineApi,
  known: ReadonlySet<string>,
  query: ListQuery,
  signal: AbortSignal,
): Promise<ListedContainer[]> {
  const stored = known.size > 0 ? await storedIds(engine, signal) : new Set<string>();
  if (!stored.isDisjointFrom(known)) {
    return await listAmong(engine, stored.difference(known), query, signal);
  }
  return (await listContainers(engine, query, signal)).filter(({ Id }) => !known.has(Id));
}

/** Lists the containers that pass a test, and never asks for a container again that has failed it. */
export class ContainerSieve {
  readonly #engine: EngineApi;
  readonly #passes: (container: ListedContainer, signal: AbortSignal) => Promise<boolean>;
  readonly #dropped = new Set<string>();

  /** @param passes must depend only on facts that never change, such as labels and mounts */
  constructor(
    engine: EngineApi,
    passes: (container: ListedContainer, signal: AbortSignal) => Promise<boolean>,
  ) {
    this.#engine = engine;
    this.#passes = passes;
  }

  async list(query: ListQuery, signal: AbortSignal): Promise<ListedContainer[]> {
    if (this.#dropped.size >= MAX_DROPPED) this.#dropped.clear();
    const passed: ListedContainer[] = [];
    for (const container of await listExcept(this.#engine, this.#dropped, query, signal)) {
      if (await this.#passes(container, signal)) passed.push(container);
      else this.#dropped.add(container.Id);
    }
    return passed;
  }
}

/**
 * The engine makes a folder for each container before that container can start. The result is
 * empty if the folders cannot be read.
 */
async function storedIds(engine: EngineApi, signal: AbortSignal): Promise<Set<string>> {
  try {
    const folder = `${await engineRoot(engine, signal)}/containers`;
    const entries = await abortable(Array.fromAsync(Deno.readDir(folder)), signal);
    return new Set(entries.map(({ name }) => name).filter((name) => /^[0-9a-f]{64}$/.test(name)));
  } catch {
    return new Set();
  }
}
