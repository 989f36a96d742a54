import { machineFamily, missingOf } from "../base/installed.ts";
import { installCommand, programsOf } from "../base/programs.ts";
import { FleetError } from "../base/errors.ts";
import type { HttpAnswer } from "../base/http/answer.ts";
import { resultLines } from "../base/http/result_lines.ts";
import type { Logger } from "../base/log.ts";
import type { EngineApi } from "../adapters/docker/engine.ts";
import { NodeVolumes } from "../adapters/volumes/node_volumes.ts";
import type { Quiet } from "../adapters/volumes/node_volumes.ts";
import type { Store } from "../adapters/volumes/received_data.ts";
import { TcpWitnessDoor } from "../adapters/volumes/witness_door.ts";
import type { VolumeSupport } from "../model/node.ts";
import { isDataName } from "../model/task_data.ts";
import { DATA_LEVEL } from "../model/volume.ts";
import { backupSupport, OwnBackups } from "./volume_backups.ts";

const PROGRESS_MS = 1_000;
const LIST_TIMEOUT_MS = 15_000;
const STORES: readonly Store[] = ["incoming", "copies"];
const QUIETS: readonly Quiet[] = ["use", "freeze", "unused"];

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
  }

  async close(): Promise<void> {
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
    const name = () => {
      const given = query.get("name") ?? "";
      if (isDataName(given)) return given;
      throw new FleetError("invalid", `"${given}" is neither a volume name nor a folder for data`);
    };
    const store = () => oneOf(STORES, query.get("store"));
    switch (path) {
      case "volumes":
        return resultLines(() => volumes.withData(signal));
      case "data":
        return resultLines(() =>
          volumes.describe(JSON.parse(query.get("folders") ?? "[]") as string[], signal)
        );
      case "volume-sizes":
        return resultLines(async () => {
          const [Volumes, Aside] = await Promise.all([
            volumes.sizes(signal),
            volumes.received.aside(signal),
          ]);
          return { Volumes, Aside };
        });
      case "volume-offer":
        return resultLines(() => volumes.offer(name(), oneOf(QUIETS, query.get("quiet")), signal));
      case "volume-fetch":
        return resultLines(async (say, gone) => {
          let bytes = 0;
          const timer = setInterval(() => say({ Bytes: bytes }), PROGRESS_MS);
          try {
            await volumes.received.fetch(
              {
                name: name(),
                continues: query.get("continues") === "true",
                isSpare: query.get("spare") === "true",
                store: store(),
                address: query.get("address") ?? "",
                ticket: {
                  port: Number(query.get("port")),
                  ticket: query.get("ticket") ?? "",
                  certificate: query.get("certificate") ?? "",
                },
                bytes: Number(query.get("bytes") ?? 0),
                holes: query.get("holes") !== "false",
                first: query.get("first") === "true",
                compare: query.get("compare") === "true",
              },
              (count) => bytes += count,
              AbortSignal.any([signal, gone]),
            );
            return { Bytes: bytes };
          } finally {
            clearInterval(timer);
          }
        });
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
        return resultLines(() => volumes.received.drop(name(), store(), signal));
      case "volume-remove":
        return resultLines(() => volumes.remove(name(), signal));
      case "volume-clear":
        return resultLines(() => volumes.received.removeAside(signal));
    }
    return this.#backups.answer(path, query, signal);
  }
}

function oneOf<T extends string>(allowed: readonly T[], given: string | null): T {
  const found = allowed.find((word) => word === given);
  if (found !== undefined) return found;
  throw new FleetError("invalid", `"${given}" is not one of ${allowed.join(", ")}`);
}
