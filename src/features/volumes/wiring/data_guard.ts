import type { EngineApi } from "../../../adapters/docker/engine.ts";
import { realClock } from "../../../adapters/host/real_clock.ts";
import type { Logger } from "../../../base/log.ts";
import type { NodeVolumes } from "../adapters/node_volumes.ts";
import { exists } from "../adapters/folders.ts";
import { readNote, writeNote } from "../adapters/own_folder.ts";
import { secondWriters } from "../adapters/second_writers.ts";
import { DataGuard } from "../node/data_guard.ts";
import type { Entries } from "../node/ledger.ts";

const LOOK_TIMEOUT_MS = 10_000;

export function openDataGuard(engine: EngineApi, volumes: NodeVolumes, logger: Logger): DataGuard {
  const limited = (signal: AbortSignal) =>
    AbortSignal.any([signal, AbortSignal.timeout(LOOK_TIMEOUT_MS)]);
  let path: string | undefined;
  return new DataGuard({
    clock: realClock,
    logger,
    storage: {
      async read(signal) {
        // The folder of an engine on another machine is not here.
        if (!exists(await volumes.engine.rootFolder(limited(signal)))) return undefined;
        path = `${await volumes.engine.ownFolder(limited(signal))}/ledger.json`;
        return readNote<Entries>(path);
      },
      write: (entries) => path && writeNote(path, entries),
    },
    async look(names, signal) {
      await volumes.received.recover(limited(signal));
      return await volumes.data.describe(names, limited(signal), true);
    },
    secondWriters: (tasks, signal) => secondWriters(engine, tasks, limited(signal)),
  });
}
