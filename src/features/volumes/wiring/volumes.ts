import { machineFamily, missingOf } from "../../../base/installed.ts";
import { installCommand, programsOf } from "../../../base/programs.ts";
import { FleetError } from "../../../base/errors.ts";
import type { HttpAnswer } from "../../../base/http/answer.ts";
import { resultLines } from "../../../base/http/result_lines.ts";
import { AsideTimes } from "../adapters/aside_times.ts";
import { NodeVolumes } from "../adapters/node_volumes.ts";
import type { Quiet } from "../adapters/node_volumes.ts";
import { plainUsers } from "../adapters/plain_users.ts";
import type { Store } from "../adapters/received_data.ts";
import { checkRoom, isRenamed, renameFolder } from "../adapters/renamed_folders.ts";
import { TcpWitnessDoor } from "../adapters/witness_door.ts";
import { bool, decode, int, list, map, obj, str } from "../../../model/json.ts";
import type { VolumeSupport } from "../../../model/node.ts";
import { isDataName } from "../../../model/task_data.ts";
import { DATA_LEVEL } from "../../../model/volume.ts";
import { backupSupport, OwnBackups } from "./volume_backups.ts";
import { OwnState } from "./state_backups.ts";
import { longCall } from "../../../roles/exchange/node_calls.ts";
import type { NodeCalls } from "../../../roles/exchange/node_calls.ts";
import type { Host } from "../../node_part.ts";
import type { DataGuard } from "../node/data_guard.ts";
import { openDataGuard } from "./data_guard.ts";
import { Checkpoints } from "../adapters/checkpoints.ts";
import { CHECKPOINT_STEPS, CheckpointRequest } from "../model/checkpoint.ts";

const PROGRESS_MS = 1_000;
const LIST_TIMEOUT_MS = 15_000;
const EXPIRE_EVERY_MS = 60 * 60_000;
/** It becomes a part of a path. */
const TIME = /^[\d:.TZ-]{24}$/;
const STORES: readonly Store[] = ["incoming", "copies"];
const QUIETS: readonly Quiet[] = ["use", "freeze", "unused"];

const Coming = list(obj({ name: str, to: str, bytes: int }));
const Parts = list(obj({ name: str, continues: bool, isSpare: bool }));

/** Handles the leader's requests about this node's volumes. */
export class OwnVolumes {
  readonly guard: DataGuard;
  readonly state: OwnState;
  readonly #volumes: NodeVolumes;
  readonly #engine: Host["engine"];
  readonly #tasks: Host["tasks"];
  readonly #logger: Host["logger"];
  readonly #backups: OwnBackups;
  readonly #checkpoints: Checkpoints;
  readonly #asideTimes = new AsideTimes();
  #expiry: ReturnType<typeof setInterval> | undefined;

  constructor({ engine, options: { dataDir }, logger, node, tasks }: Host) {
    this.#engine = engine;
    this.state = new OwnState(node, dataDir);
    this.#tasks = tasks;
    this.#logger = logger;
    this.#volumes = new NodeVolumes(engine, dataDir, logger);
    this.#checkpoints = new Checkpoints(this.#volumes);
    this.guard = openDataGuard(engine, this.#volumes, logger);
    this.#backups = new OwnBackups(engine, this.#volumes, this.guard, dataDir, logger.faults);
  }

  /** Questions to and from witnesses share the port of transfers. */
  witnessDoor(): TcpWitnessDoor {
    return new TcpWitnessDoor(this.#volumes.door);
  }

  async start(): Promise<void> {
    await this.#volumes.start();
    await this.#backups.start();
    const { faults } = this.#logger;
    const expire = () =>
      this.#expire(Date.now(), AbortSignal.timeout(LIST_TIMEOUT_MS)).then(
        () => faults?.end("old-data-stays"),
        (error) => faults?.note("old-data-stays", error),
      );
    Deno.unrefTimer(this.#expiry = setInterval(expire, EXPIRE_EVERY_MS));
  }

  async #expire(nowMs: number, signal: AbortSignal): Promise<void> {
    await this.#volumes.expire(nowMs, signal);
    await this.#checkpoints.expire(nowMs, signal);
  }

  async close(): Promise<void> {
    clearInterval(this.#expiry);
    await this.#volumes.close();
  }

  /** The names of the volumes that have data on this node. */
  names(signal: AbortSignal): Promise<string[]> {
    return this.#volumes.withData(AbortSignal.any([signal, AbortSignal.timeout(LIST_TIMEOUT_MS)]));
  }

  /**
   * Returns any reasons why this node cannot move, copy or back up volumes. They are included in
   * the node's description.
   */
  support(): VolumeSupport {
    const missing = missingOf(programsOf("agent").filter(({ name }) => name === "rsync"));
    const support = { ...backupSupport(), Level: DATA_LEVEL };
    if (missing.length === 0) return support;
    const Problem = `rsync is not installed: ${installCommand(missing, machineFamily())}`;
    return { Problem, ...support };
  }

  calls(): NodeCalls {
    const volumes = this.#volumes;
    return {
      ...this.#backups.calls(),
      ...this.state.calls(),
      "volumes": longCall((_, signal) => volumes.withData(signal)),
      "data": longCall((query, signal) => {
        const folders = texts(query, "folders");
        return this.guard.answer(folders, () => volumes.describe(folders, signal), signal);
      }),
      "data-recall": longCall((query, signal) => this.guard.recall(text(query, "node"), signal)),
      "data-users": longCall((query, signal) =>
        plainUsers(this.#engine, { names: names(query), all: true }, signal)
      ),
      "volume-sizes": longCall(async (query, signal) => {
        const [Volumes, Aside] = await Promise.all([
          volumes.sizes(signal, names(query)),
          volumes.received.aside(signal),
        ]);
        return { Volumes, Aside };
      }),
      "data-aside": longCall(async (query, signal) => {
        const own = await volumes.engine.ownFolder(signal);
        return { Aside: await this.#asideTimes.list(own, names(query), signal) };
      }),
      "data-aliases": longCall((query, signal) =>
        volumes.data.aliases(name(query), texts(query, "folders"), signal)
      ),
      "data-tasks": longCall((query, signal) => volumes.data.taskIds(names(query), signal)),
      "volume-offer": longCall((query, signal) => volumes.offer(name(query), quiet(query), signal)),
      "volume-fetch": (query, signal) =>
        withProgress(signal, (onBytes, open) =>
          volumes.received.fetch(
            {
              ...source(query),
              name: name(query),
              continues: text(query, "continues") === "true",
              isSpare: text(query, "spare") === "true",
              bytes: Number(text(query, "bytes")),
              holes: text(query, "holes") !== "false",
              compare: text(query, "compare") === "true",
              checksum: text(query, "checksum") === "true",
            },
            onBytes,
            open,
          ).then(() => ({}))),
      "data-offer": longCall(async (query, signal) => {
        await this.guard.checkSource(names(query), signal);
        if (quiet(query) === "unused") this.guard.checkUnused(names(query));
        return await volumes.offerAll(names(query), quiet(query), signal);
      }),
      "data-fetch": (query, signal) =>
        withProgress(signal, async (onBytes, open) => {
          const parts = decode(Parts, JSON.parse(text(query, "parts")), "parts");
          for (const { name } of parts) dataName(name);
          const last = query.has("at")
            ? { at: text(query, "at"), from: text(query, "from") }
            : undefined;
          return {
            Labels: await volumes.received.fetchAll(
              { ...source(query), parts, last },
              onBytes,
              open,
            ),
          };
        }),
      "data-sent": longCall((query, signal) =>
        volumes.sent(names(query), { move: text(query, "move"), at: text(query, "at") }, signal)
      ),
      "data-adopted": longCall((query, signal) =>
        volumes.received.isAdopted(name(query), text(query, "at"), signal)
      ),
      "data-leave": longCall((query, signal) =>
        volumes.leave(name(query), text(query, "move"), signal)
      ),
      "data-room": longCall((query, signal) => {
        const parts = decode(Coming, JSON.parse(text(query, "parts")), "parts");
        for (const { name, to } of parts) [name, to].forEach(dataName);
        return checkRoom(volumes, parts, signal);
      }),
      "data-rename": longCall((query, signal) =>
        renameFolder(volumes, name(query), dataName(text(query, "to")), signal)
      ),
      "data-renamed": longCall((query, signal) =>
        isRenamed(volumes, name(query), dataName(text(query, "to")), signal)
      ),
      "volume-label": longCall((query) =>
        volumes.label(name(query), decode(map(str), JSON.parse(text(query, "labels")), "labels"))
      ),
      "data-prune": longCall((query, signal) =>
        volumes.received.removeAside(signal, texts(query, "ids"))
      ),
      "volume-image": longCall(async (query, signal) =>
        await this.#tasks()?.fetchImage(
          query.get("image") ?? "",
          query.get("auth") ?? undefined,
          signal,
        )
      ),
      "checkpoint": longCall(async (query, signal) => {
        const step = oneOf(CHECKPOINT_STEPS, query.get("step"));
        const request = decode(CheckpointRequest, JSON.parse(text(query, "request")), "request");
        request.names.forEach(dataName);
        if (!TIME.test(request.at)) throw new FleetError("invalid", `"${request.at}" is no time`);
        if (step === "copy") await this.guard.checkSource(request.names, signal);
        await this.#checkpoints[step](request, signal);
      }),
      "volume-keep": longCall((query, signal) => volumes.received.keep(name(query), signal)),
      "volume-adopt": longCall((query, signal) => {
        const labels = JSON.parse(query.get("labels") ?? "{}") as Record<string, string>;
        return volumes.received.adopt(
          name(query),
          store(query),
          labels,
          signal,
          query.get("at") ?? undefined,
        );
      }),
      "volume-flush": longCall((query, signal) => volumes.flush(name(query), signal)),
      "volume-drop": longCall((query, signal) =>
        volumes.received.drop(name(query), store(query), signal, text(query, "last") === "true")
      ),
      "volume-remove": longCall((query, signal) => volumes.remove(name(query), signal)),
      "volume-clear": longCall((_, signal) => volumes.received.removeAside(signal)),
    };
  }
}

type Query = URLSearchParams;

const text = (query: Query, key: string): string => query.get(key) ?? "";
const texts = (query: Query, key: string): readonly string[] =>
  decode(list(str), JSON.parse(query.get(key) ?? "[]"), key);
const name = (query: Query): string => dataName(text(query, "name"));
const names = (query: Query): string[] => texts(query, "names").map(dataName);
const quiet = (query: Query): Quiet => oneOf(QUIETS, query.get("quiet"));
const store = (query: Query): Store => oneOf(STORES, query.get("store"));
const source = (query: Query) => ({
  store: store(query),
  address: text(query, "address"),
  ticket: {
    port: Number(text(query, "port")),
    ticket: text(query, "ticket"),
    certificate: text(query, "certificate"),
  },
  first: text(query, "first") === "true",
});

/** Answers with the number of received bytes, every second and at the end. */
function withProgress(
  signal: AbortSignal,
  fetch: (onBytes: (count: number) => void, signal: AbortSignal) => Promise<object>,
): HttpAnswer {
  return resultLines(async (say, gone) => {
    let bytes = 0;
    const timer = setInterval(() => say({ Bytes: bytes }), PROGRESS_MS);
    try {
      const result = await fetch((count) => bytes += count, AbortSignal.any([signal, gone]));
      return { ...result, Bytes: bytes };
    } finally {
      clearInterval(timer);
    }
  });
}

function dataName(given: string): string {
  if (isDataName(given)) return given;
  throw new FleetError("invalid", `"${given}" is neither a volume name nor a folder for data`);
}

function oneOf<T extends string>(allowed: readonly T[], given: string | null): T {
  const found = allowed.find((word) => word === given);
  if (found !== undefined) return found;
  throw new FleetError("invalid", `"${given}" is not one of ${allowed.join(", ")}`);
}
