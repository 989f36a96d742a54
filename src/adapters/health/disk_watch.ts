import { untilBeat } from "../../base/clock.ts";
import type { Faults } from "../../base/faults.ts";
import { FULL_DISK, LOW_DISK } from "../../model/nodes/disk_use.ts";
import { type EngineApi, engineJson } from "../docker/engine.ts";
import { type EngineFolders, imageFolder } from "../docker/image_folder.ts";
import { maybeShortenLog, OPENRC_LOG } from "../host/own_log.ts";
import { realClock } from "../host/real_clock.ts";
import { disk } from "./machine.ts";
import { ensureReserve } from "../host/disk_reserve.ts";

const LOOK_MS = 60_000;
/** A fault ends this far above its limit, so that a disk at the limit is reported once. */
const MARGIN = 0.01;

/** Notes or ends the faults of filling disks. */
export function judgeDisks(paths: readonly string[], faults: Faults): void {
  const [fullest] = paths.flatMap((path) => {
    try {
      const { free, total } = disk(path);
      return total > 0 ? { path, fraction: free / total } : [];
    } catch {
      // The engine's folder can be on another machine.
      return [];
    }
  }).sort((a, b) => a.fraction - b.fraction);
  if (!fullest) return;
  for (const [kind, limit] of [["disk-low", LOW_DISK], ["disk-full", FULL_DISK]] as const) {
    if (fullest.fraction < limit) {
      faults.note(kind, `${fullest.path} fell below ${limit * 100}% free`);
    } else if (fullest.fraction >= limit + MARGIN) faults.end(kind);
  }
}

/**
 * Watches the disks of the agent's and the engine's data, and keeps the agent's reserve filled. The
 * returned function ends the watch.
 */
export function watchDisks(engine: EngineApi, dataDir: string, faults?: Faults): () => void {
  if (!faults) return () => {};
  let engineDirs: readonly string[] | undefined;
  let cancel: () => void;
  const look = async () => {
    cancel = realClock.after(untilBeat(realClock, LOOK_MS), () => void look());
    for (const log of [`${dataDir}/agent.log`, OPENRC_LOG]) maybeShortenLog(log);
    ensureReserve(dataDir);
    engineDirs ??= await engineJson<EngineFolders>(engine, "GET", "/info", {
      signal: AbortSignal.timeout(LOOK_MS / 2),
    }).then((info) => [info.DockerRootDir, imageFolder(info)], () => undefined);
    judgeDisks([dataDir, ...engineDirs ?? []], faults);
  };
  void look();
  return () => cancel();
}
