/** A simulated machine's answers to the leader's requests, as in `src/features/volumes/wiring/volumes.ts`. */
import { type Clock, sleep } from "@/src/base/clock.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { HttpAnswer } from "@/src/base/http/answer.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import type { SeededRandom } from "@/src/base/random.ts";
import type { PartResult } from "@/src/features/volumes/replace/model/replacement.ts";
import { decodeArgs } from "@/src/model/calls/node_call.ts";
import type { NodeData } from "@/src/model/data/volume.ts";
import type { Snapshot } from "@/src/features/backups/records/model/snapshot.ts";
import type { BackupRequest } from "../../../support/backup_request.ts";
import type { FakeExecutor } from "../../../support/fake_executor.ts";
import type { Disk } from "./disk.ts";
import { type Dir, type History, isEmpty, isPath } from "./history.ts";
import type { DataGuard } from "@/src/features/volumes/guard/node/data_guard.ts";
import {
  type ArrivingPart,
  DATA_CALLS,
  type PresentData,
} from "@/src/features/volumes/jobs/data_calls.model.ts";
import { REPLACE_CALLS } from "@/src/features/volumes/replace/model/replace_calls.ts";

/** The longest time that a transfer, a backup or a download takes. */
const MAX_TRANSFER_MS = 2_500;

/** One volume or folder of a backup in the repository. */
export interface Saved extends Snapshot {
  readonly history: History;
}

/** The parts of a machine that its answers need. */
export interface Host {
  readonly name: string;
  readonly node?: { readonly id: string } | undefined;
  readonly disk: Disk;
  readonly executor: FakeExecutor;
  readonly isReachable: boolean;
  readonly guard: DataGuard | undefined;
  readonly world: HostWorld;
}

export interface HostWorld {
  readonly time: Clock;
  readonly random: SeededRandom;
  readonly machines: readonly Host[];
  readonly snapshots: Saved[];
  fail(sentence: string): void;
  trace(line: string): void;
}

interface Request {
  readonly machine: Host;
  readonly query: URLSearchParams;
  readonly name: string;
  readonly signal: AbortSignal;
}

const nothing = () => null;

const ANSWERS: Readonly<Record<string, (request: Request) => unknown>> = {
  "volumes": ({ machine }) => volumeNames(machine),
  "data": listData,
  "data-recall": ({ machine, query, signal }) => machine.guard!.recall(query.get("node")!, signal),
  "data-offer": offer,
  "data-fetch": fetchData,
  "data-sent": noteSent,
  "data-present": ({ machine, query }) =>
    presentData(machine, decodeArgs(DATA_CALLS["data-present"], query).parts),
  "data-compare": compare,
  "moved-keep": nothing,
  "data-adopted": ({ machine: { disk }, query, name }) =>
    disk.adopted.get(`incoming ${name}`) === query.get("at"),
  "data-leave": leave,
  "data-replace": replace,
  "data-untouched": isUntouched,
  "data-tasks": writingTasks,
  "data-fingerprint": fingerprint,
  "copy-state": ({ machine: { disk }, query }) => ({
    Copies: namesIn(query).map((Name) => ({
      Name,
      ...(disk.copies.has(Name) && { At: disk.copyTimes.get(Name) }),
    })),
    Lost: namesIn(query).flatMap((name) => disk.losses.get(name) ?? []),
  }),
  "data-stranger": () => ({}),
  "port-users": () => ({}),
  "lacks-engine-chains": () => false,
  "kept-trees": () => ({ Trees: [] }),
  "volume-sizes": () => ({}),
  "volume-image": nothing,
  "volume-drop": ({ machine: { disk }, name }) => void disk.copies.delete(name),
  "backup-read": async (request) => (await transferTime(request), ""),
  "backup-save": save,
  "backup-check": async (request) => (await transferTime(request), 1),
  "backup-unused": ({ machine, name }) => refuseUsed(machine, name),
  "backup-examine": () => [],
  "backup-list": () => [],
  "backup-disk": () => [],
  "backup-after": nothing,
  "backup-tidy": nothing,
  "backup-unlock": nothing,
  "firewall": () => [],
};

export function answer(machine: Host, address: string, signal: AbortSignal): HttpAnswer {
  const [path = "", rest = ""] = address.split("?");
  const query = new URLSearchParams(rest);
  return resultLines(async () => {
    const act = ANSWERS[path];
    if (!act) return machine.world.fail(`the simulated machines cannot answer "${path}"`);
    if (!machine.executor.isUp) throw new FleetError("unavailable", "no engine answers");
    if (path !== "data") {
      machine.world.trace(`  ${machine.name} gets ${path} ${[...query.values()]}`);
    }
    return await act({ machine, query, name: query.get("name") ?? "", signal });
  });
}

const namesIn = (query: URLSearchParams): string[] => JSON.parse(query.get("names") ?? "[]");

function writingTasks({ machine: { disk }, query }: Request): string[] {
  return [...disk.programs].filter(([, { dirs }]) => namesIn(query).some((name) => dirs.has(name)))
    .map(([taskId]) => taskId);
}

/** A running program writes all the time, so only data at rest has a fingerprint. */
function fingerprint(request: Request): { fingerprint?: string } {
  if (!request.machine.disk.isIdle && writingTasks(request).length > 0) return {};
  const dirs = namesIn(request.query).map((name) => dirOf(request.machine, name));
  const states = dirs.map(({ birth, history }) => `${birth} ${history && numberOf(history)}`);
  return { fingerprint: states.join() };
}

const entryNumbers = new WeakMap<object, number>();
let numberedEntries = 0;

function numberOf(entry: object): number {
  if (!entryNumbers.has(entry)) entryNumbers.set(entry, ++numberedEntries);
  return entryNumbers.get(entry)!;
}

export const volumeNames = ({ disk }: Host): string[] =>
  [...disk.dirs].filter(([name, { history }]) =>
    !isPath(name) && (!isEmpty(history) || disk.isUsed(name))
  ).map(([name]) => name);

async function listData({ machine, query, signal }: Request): Promise<NodeData[]> {
  const folders = JSON.parse(query.get("folders") ?? "[]") as string[];
  const names = [...machine.disk.dirs.keys()].filter((name) => !isPath(name)).concat(folders);
  const found = await machine.guard!.answer(folders, async () => lookAt(machine, names), signal);
  for (const { name, isEmpty } of found) {
    const dir = machine.disk.dirs.get(name);
    if (dir && !isEmpty) dir.toldMs ??= machine.world.time.now();
  }
  return found;
}

export function lookAt({ disk, world }: Host, names: readonly string[]): NodeData[] {
  return [...disk.dirs].filter(([name]) => names.includes(name)).map(([name, dir]) => {
    if (!isEmpty(dir.history)) dir.seenMs ??= world.time.now();
    // All simulated programs are databases, and each folder is a disk of its own.
    const Mounts = isPath(name) && !dir.isBeneath ? [name] : [];
    const traits = { Path: name, Mounts, IsDatabase: !isEmpty(dir.history) };
    return { name, isShared: false, isEmpty: isEmpty(dir.history), birth: dir.birth, traits };
  });
}

function dirOf({ disk }: Host, name: string): Dir {
  const dir = disk.dirs.get(name);
  if (dir) return dir;
  throw new FleetError("not-found", `this node has no volume ${name}`);
}

function refuseUsed({ disk }: Host, name: string): void {
  if (disk.isUsed(name)) throw new FleetError("conflict", `a container uses volume ${name}`);
}

export function removeVolume(machine: Host, name: string): void {
  dirOf(machine, name);
  refuseUsed(machine, name);
  machine.disk.remove(name, "removal");
}

function transferTime({ machine: { world }, signal }: Request): Promise<void> {
  return sleep(world.time, world.random.float() ** 3 * MAX_TRANSFER_MS, signal);
}

const namesOf = (query: URLSearchParams) => JSON.parse(query.get("names")!) as string[];

async function offer({ machine, query, signal }: Request) {
  const names = namesOf(query);
  await machine.guard!.checkSource(names, signal);
  for (const name of names) dirOf(machine, name);
  const quiet = query.get("quiet");
  if (quiet === "unused") { for (const name of names) refuseUsed(machine, name); }
  if (quiet === "unused") machine.guard!.checkUnused(names);
  const ticket = `${machine.name} ${quiet}`;
  return { port: 1, ticket, certificate: "", sizes: names.map(() => 1), strangers: [] };
}

/** One pass. Only the last pass is of one moment, because programs write during the others. */
async function fetchData(request: Request) {
  const { machine: { disk, world }, query } = request;
  const store = query.get("store");
  const parts = JSON.parse(query.get("parts")!) as { name: string; continues: boolean }[];
  const [sender, quiet] = query.get("ticket")!.split(" ");
  const source = world.machines.find(({ name }) => name === sender)!;
  for (const { name, continues } of parts) {
    disk.adopted.delete(`${store} ${name}`);
    if (store === "copies" && !continues) disk.copies.delete(name);
  }
  await transferTime(request);
  if (!source.isReachable || !request.machine.isReachable) {
    throw new FleetError("unavailable", `${source.name} does not answer`);
  }
  for (const { name } of parts) {
    dirOf(source, name);
    if (quiet === "unused") refuseUsed(source, name);
  }
  source.disk.write();
  for (const { name } of parts) {
    if (quiet === "use") source.disk.write();
    const { history } = dirOf(source, name);
    if (store === "copies" && query.has("at")) {
      const GoodAt = disk.copyTimes.get(name);
      if (source.disk.emptied.has(name) && GoodAt && !disk.losses.has(name)) {
        disk.losses.set(name, { Name: name, Kind: "emptied", GoodAt });
      }
      source.disk.copied.set(`${name} ${request.machine.node?.id}`, history);
      disk.copies.set(name, history);
      disk.copyTimes.set(name, query.get("at")!);
    } else disk.received.set(`${store} ${name}`, history);
  }
  const Lost = parts.flatMap(({ name }) => disk.losses.get(name) ?? []);
  const Patch = { Sizes: parts.map(() => 1), AfterMs: 0, WorkMs: 0 };
  const Bytes = store === "copies" ? source.disk.bytesPerCopy : 1;
  return { Bytes, Labels: parts.map(() => ({})), Lost, PauseMs: 0, Patch };
}

function noteSent({ machine: { disk }, query }: Request): void {
  for (const name of namesOf(query)) disk.sent.set(name, query.get("move")!);
}

function compare({ machine: { disk }, query }: Request): void {
  const { names, to, sentAs } = decodeArgs(DATA_CALLS["data-compare"], query);
  for (const name of names) {
    const isUnchanged = disk.dirs.get(name)?.history === disk.copied.get(`${name} ${to}`);
    if (isUnchanged) disk.sent.set(name, sentAs);
    else disk.sent.delete(name);
  }
}

function presentData({ disk }: Host, parts: readonly ArrivingPart[]): PresentData {
  return parts.map(({ name, sentAs }) => {
    if (isEmpty(disk.dirs.get(name)?.history)) return { name, state: "none" };
    return { name, state: sentAs && disk.sent.get(name) === sentAs ? "spare" : "unique" };
  });
}

function leave({ machine, query, name }: Request): void {
  const { disk } = machine;
  if (disk.sent.get(name) !== query.get("move")) return;
  refuseUsed(machine, name);
  disk.remove(name, "removal");
  disk.sent.delete(name);
}

function adopt({ machine, query, name }: Request): void {
  const { disk } = machine;
  const key = `${query.get("store")} ${name}`;
  const isCopy = query.get("store") === "copies";
  if (disk.adopted.has(key)) return;
  if (!(isCopy ? disk.copies.has(name) : disk.received.has(key))) {
    throw new FleetError("not-found", `this node has received no data of volume ${name}`);
  }
  refuseUsed(machine, name);
  const history = isCopy ? disk.copies.get(name) : disk.received.get(key);
  disk.adopt(name, history, isCopy ? "take-over" : query.has("labels") ? "move" : "restore");
  disk.copies.delete(name);
  disk.losses.delete(name);
  disk.received.delete(key);
  disk.sent.delete(name);
  disk.adopted.set(key, query.get("at") ?? "");
}

/** The simulated disks have room, so each name is fetched and then adopted. */
async function replace(given: Request): Promise<PartResult[]> {
  const { step, request: { at, source, parts } } = decodeArgs(
    REPLACE_CALLS["data-replace"],
    given.query,
  );
  const { machine } = given;
  const store = source === "copies" ? source : "incoming";
  const withQuery = (name: string, query: Record<string, string>) => ({
    ...given,
    name,
    query: new URLSearchParams(query),
  });
  const open = step === "plan" || step === "drop"
    ? []
    : parts.filter(({ name }) => machine.disk.adopted.get(`${store} ${name}`) !== at);
  for (const { name, version: snapshot } of source === "repository" ? open : []) {
    if (step !== "stage" && machine.disk.received.has(`${store} ${name}`)) continue;
    await download(withQuery(name, { request: JSON.stringify({ name, snapshot }) }));
  }
  for (const { name } of step === "stage" ? [] : open) refuseUsed(machine, name);
  for (const { name, labels } of step === "replace" ? open : []) {
    adopt(withQuery(name, { store, at, ...(labels && { labels: "{}" }) }));
  }
  return parts.map(({ name }) => ({ name, bytes: 1, kept: "whole" }));
}

function isUntouched({ machine: { disk }, query }: Request): boolean {
  const { at, names } = decodeArgs(REPLACE_CALLS["data-untouched"], query);
  return names.every((name) => disk.adopted.get(`incoming ${name}`) !== at);
}

const backupRequest = ({ query }: Request) => JSON.parse(query.get("request")!) as BackupRequest;

async function save(request: Request) {
  const { machine } = request;
  const { name = "", others = [], slots = {}, quiet } = backupRequest(request);
  const names = [name, ...others];
  await machine.guard!.checkSource(names, request.signal);
  if (quiet === "unused") { for (const each of names) refuseUsed(machine, each); }
  await transferTime(request);
  machine.disk.write();
  const { snapshots, time } = machine.world;
  const ID = String(snapshots.length + 1).padStart(8, "0");
  snapshots.push(...names.map((Volume) => ({
    ...{ ID, Volume, Node: machine.name, Time: new Date(time.now()).toISOString() },
    With: names.filter((each) => each !== Volume),
    Slots: slots[Volume] ?? [],
    history: dirOf(machine, Volume).history,
  })));
  return { snapshot: ID, bytes: 1, added: 1, pauseMs: 1 };
}

async function download(request: Request): Promise<number> {
  const { disk, world } = request.machine;
  const { name = "", snapshot } = backupRequest(request);
  disk.adopted.delete(`incoming ${name}`);
  await transferTime(request);
  const saved = world.snapshots.find(({ ID, Volume }) => ID === snapshot && Volume === name);
  if (!saved) throw new FleetError("not-found", `no snapshot ${snapshot} of ${name}`);
  disk.received.set(`incoming ${name}`, saved.history);
  return 1;
}
