/** Connects a node's two guards to the real engine and disk. */
import { dirname } from "node:path";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { realClock } from "@/src/adapters/host/real_clock.ts";
import type { Logger } from "@/src/base/log.ts";
import type { NodeVolumes } from "../node_volumes/node_volumes.adapters.ts";
import { ensureFolder, exists } from "../disks/adapters/folders.ts";
import { readNote } from "../disks/adapters/own_folder.ts";
import { secondWriters } from "./adapters/second_writers.ts";
import { stopCopies, watchCopies } from "./adapters/compose_copies.ts";
import { CopyGuard } from "./node/compose_copy_guard.ts";
import { DataGuard } from "./node/data_guard.ts";
import type { Entries, LedgerStorage } from "./node/ledger.ts";
import { silentMounts } from "../disks/adapters/silent_mounts.ts";
import { onNetwork, readMounts } from "../disks/adapters/mounts.ts";
import { traitsOf } from "../inventory/adapters/data_traits.ts";
import { missingBootMounts, remainsOf, traitsOfFolder } from "./adapters/bare_folders.ts";
import { onFailedDisks } from "../disks/adapters/failed_disks.ts";
import { ensureBlank } from "./adapters/blank_folders.ts";

const INSPECT_TIMEOUT_MS = 10_000;
const STOP_TIMEOUT_MS = 60_000;

const withTimeout = (signal: AbortSignal): AbortSignal =>
  AbortSignal.any([signal, AbortSignal.timeout(INSPECT_TIMEOUT_MS)]);

/** The data guard's memory, as a file in fleet's folder beside the engine's volumes. */
function ledgerFile(volumes: NodeVolumes): LedgerStorage {
  let path: string | undefined;
  return {
    async read(signal) {
      // An engine on another machine has no folder here. `path` then stays undefined, and the
      // ledger lives only in memory.
      if (!exists(await volumes.engine.rootFolder(withTimeout(signal)))) return undefined;
      path = `${await volumes.engine.ownFolder(withTimeout(signal))}/ledger.json`;
      return readNote<Entries>(path);
    },
    async write(entries) {
      if (path === undefined) return;
      await Deno.mkdir(dirname(path), { recursive: true, mode: 0o700 });
      await Deno.writeTextFile(`${path}.new`, JSON.stringify(entries), { mode: 0o600 });
      using file = await Deno.open(`${path}.new`);
      await file.sync();
      await Deno.rename(`${path}.new`, path);
      // Otherwise a power cut could bring the older ledger back.
      using folder = await Deno.open(dirname(path));
      await folder.sync();
    },
  };
}

export function openDataGuard(engine: EngineApi, volumes: NodeVolumes, logger: Logger): DataGuard {
  return new DataGuard({
    clock: realClock,
    logger,
    storage: ledgerFile(volumes),
    async describe(names, signal) {
      // This throws while a move or a restore has replaced only half of the data.
      await volumes.received.checkWhole(names, withTimeout(signal));
      const onlyTheseNames = true;
      return await volumes.data.describe(names, withTimeout(signal), onlyTheseNames);
    },
    // For missing data: the mounts at the path where it would be. Undefined if that is unknown.
    vacancyOf: (name, signal) =>
      volumes.received.replacer.pathOf(name, withTimeout(signal))
        .then((path) => traitsOf(path, readMounts()), () => undefined),
    formerUser: (names, signal) => volumes.data.formerUser(names, signal),
    onFailedDisks,
    mountPoints: () => readMounts().map(({ path }) => path),
    onNetwork,
    folders: { traitsOf: traitsOfFolder, remainsOf, missingBootMounts },
    ensureFolder,
    async ensureBlank(blank, signal) {
      const data = await volumes.data.locate(blank.Name, withTimeout(signal));
      if (data) ensureBlank(blank, data.folder);
    },
    checkMounts: (folders) => silentMounts.check(folders),
    secondWriters: (tasks, isDatabase, signal) =>
      secondWriters(engine, tasks, isDatabase, withTimeout(signal)),
  });
}

export function openCopyGuard(engine: EngineApi, data: DataGuard, logger: Logger): CopyGuard {
  return new CopyGuard({
    clock: realClock,
    logger,
    watch: (wake, signal) => watchCopies(engine, wake, signal),
    stop: (tasks, signal) =>
      stopCopies(
        engine,
        tasks,
        (name) => data.holdsDatabase(name),
        AbortSignal.any([signal, AbortSignal.timeout(STOP_TIMEOUT_MS)]),
      ),
  });
}
