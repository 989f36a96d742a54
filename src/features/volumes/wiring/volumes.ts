import { machineFamily, missingOf } from "../../../base/installed.ts";
import { installCommand, programsOf } from "../../../base/programs.ts";
import { FleetError } from "../../../base/errors.ts";
import type { HttpAnswer } from "../../../base/http/answer.ts";
import { resultLines } from "../../../base/http/result_lines.ts";
import type { Logger } from "../../../base/log.ts";
import type { EngineApi } from "../../../adapters/docker/engine.ts";
import { NodeVolumes } from "../adapters/node_volumes.ts";
import type { Quiet } from "../adapters/node_volumes.ts";
import type { Store } from "../adapters/received_data.ts";
import { TcpWitnessDoor } from "../adapters/witness_door.ts";
import { bool, decode, list, obj, str } from "../../../model/json.ts";
import type { VolumeSupport } from "../../../model/node.ts";
import { isDataName } from "../../../model/task_data.ts";
import { DATA_LEVEL } from "../../../model/volume.ts";
import { backupSupport, OwnBackups } from "./volume_backups.ts";

const PROGRESS_MS = 1_000;
const LIST_TIMEOUT_MS = 15_000;
const EXPIRE_EVERY_MS = 60 * 60_000;
const STORES: readonly Store[] = ["incoming", "copies"];
const QUIETS: readonly Quiet[] = ["use", "freeze", "unused"];

const Parts = list(obj({ name: str, continues: bool, isSpare: bool }));

/** Handles the leader's requests about this node's volumes. */
export class OwnVolumes {
  readonly #volumes: NodeVolumes;
  /**
   * Pulls an image for a task that is about to move to this node. The default does nothing; the
   * code that runs this node's tasks installs the real function.
   */
  fetchImage: (image: string, auth: string | undefined, signal: AbortSignal) => Promise<void> =
    () => Promise.resolve();
  readonly #backups: OwnBackups;
  #expiry: ReturnType<typeof setInterval> | undefined;

  constructor(engine: EngineApi, dataDir: string, logger: Logger) {
    this.#volumes = new NodeVolumes(engine, dataDir, logger);
    this.#backups = new OwnBackups(engine, this.#volumes, dataDir);
  }

  /** Questions to and from witnesses share the port of transfers. */
  witnessDoor(): TcpWitnessDoor {
    return new TcpWitnessDoor(this.#volumes.door);
  }

  async start(): Promise<void> {
    await this.#volumes.start();
    await this.#backups.start();
    // A failure needs no report: the data stays listed, and the next hour tries again.
    const expire = () =>
      this.#volumes.expire(Date.now(), AbortSignal.timeout(LIST_TIMEOUT_MS)).catch(() => {});
    Deno.unrefTimer(this.#expiry = setInterval(expire, EXPIRE_EVERY_MS));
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

  /**
   * Returns the answer to a request from the leader, or undefined if the request is not about
   * volumes.
   */
  answer(path: string, query: URLSearchParams, signal: AbortSignal): HttpAnswer | undefined {
    const volumes = this.#volumes;
    const text = (key: string) => query.get(key) ?? "";
    const texts = (key: string) => decode(list(str), JSON.parse(query.get(key) ?? "[]"), key);
    const name = () => dataName(text("name"));
    const names = () => texts("names").map(dataName);
    const quiet = () => oneOf(QUIETS, query.get("quiet"));
    const source = () => ({
      store: store(),
      address: text("address"),
      ticket: {
        port: Number(text("port")),
        ticket: text("ticket"),
        certificate: text("certificate"),
      },
      first: text("first") === "true",
    });
    const store = () => oneOf(STORES, query.get("store"));
    switch (path) {
      case "volumes":
        return resultLines(() => volumes.withData(signal));
      case "data":
        return resultLines(() => volumes.describe(texts("folders"), signal));
      case "volume-sizes":
        return resultLines(async () => {
          const [Volumes, Aside] = await Promise.all([
            volumes.sizes(signal, names()),
            volumes.received.aside(signal),
          ]);
          return { Volumes, Aside };
        });
      case "volume-offer":
        return resultLines(() => volumes.offer(name(), quiet(), signal));
      case "volume-fetch":
        return withProgress(signal, (onBytes, open) =>
          volumes.received.fetch(
            {
              ...source(),
              name: name(),
              continues: text("continues") === "true",
              isSpare: text("spare") === "true",
              bytes: Number(text("bytes")),
              holes: text("holes") !== "false",
              compare: text("compare") === "true",
              checksum: text("checksum") === "true",
            },
            onBytes,
            open,
          ).then(() => ({})));
      case "data-offer":
        return resultLines(() => volumes.offerAll(names(), quiet(), signal));
      case "data-fetch":
        return withProgress(signal, async (onBytes, open) => {
          const parts = decode(Parts, JSON.parse(text("parts")), "parts");
          for (const { name } of parts) dataName(name);
          const last = query.has("at") ? { at: text("at"), from: text("from") } : undefined;
          return {
            Labels: await volumes.received.fetchAll({ ...source(), parts, last }, onBytes, open),
          };
        });
      case "data-sent":
        return resultLines(() =>
          volumes.sent(names(), { move: text("move"), at: text("at") }, signal)
        );
      case "data-adopted":
        return resultLines(() => volumes.received.isAdopted(name(), text("at"), signal));
      case "data-leave":
        return resultLines(() => volumes.leave(name(), text("move"), signal));
      case "data-prune":
        return resultLines(() => volumes.received.removeAside(signal, texts("ids")));
      case "volume-image":
        return resultLines(() =>
          this.fetchImage(query.get("image") ?? "", query.get("auth") ?? undefined, signal)
        );
      case "volume-keep":
        return resultLines(() => volumes.received.keep(name(), signal));
      case "volume-adopt":
        return resultLines(() => {
          const labels = JSON.parse(query.get("labels") ?? "{}") as Record<string, string>;
          return volumes.received.adopt(
            name(),
            store(),
            labels,
            signal,
            query.get("at") ?? undefined,
          );
        });
      case "volume-flush":
        return resultLines(() => volumes.flush(name(), signal));
      case "volume-drop":
        return resultLines(() =>
          volumes.received.drop(name(), store(), signal, text("last") === "true")
        );
      case "volume-remove":
        return resultLines(() => volumes.remove(name(), signal));
      case "volume-clear":
        return resultLines(() => volumes.received.removeAside(signal));
    }
    return this.#backups.answer(path, query, signal);
  }
}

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
