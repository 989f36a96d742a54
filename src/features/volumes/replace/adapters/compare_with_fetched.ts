/**
 * Finds the files that a restore leaves in place, because they equal the fetched data. To keep the
 * app's pause short, the files are read while the app runs. After the stop, only files with another
 * stamp are read again.
 */
import { flushAll, provesByTime } from "../../disks/adapters/file_systems.ts";
import { exists, namesIn } from "../../disks/adapters/folders.ts";
import { isDirectory } from "../../disks/adapters/path_facts.ts";
import { WriteBarrier } from "../../freeze/adapters/write_barrier.ts";
import { findEqualFiles, PathBatches } from "../../patch/adapters/agent/equal_files.ts";
import type { StartHelper } from "../../patch/adapters/agent/helper_process.ts";
import type { Area } from "./areas.ts";
import { type AreaFile, forEachFile, stampReader } from "./compare_with_tree.ts";
import { changedAtMs, idOf } from "./entries.ts";
import { HashSet } from "./hash_set.ts";

/** What was read while the app ran. */
interface ReadAhead {
  /** The stamps that the files had before they were read. */
  readonly stamps: HashSet;
  /** The absolute paths of those that equalled the fetched files. */
  readonly equal: HashSet;
}

/** Each method takes the areas that are fetched by now, with the fetched trees as their `from`. */
export class FetchedComparison {
  /** The signatures of the fetched files. These never change, but more areas can be fetched. */
  #fetched: { readonly areaCount: number; readonly signatures: HashSet } | undefined;
  #ahead: ReadAhead | undefined;

  /** Reads the files whose stamps will prove later that nothing has written to them since. */
  async readAhead(helper: StartHelper, areas: readonly Area[], signal: AbortSignal): Promise<void> {
    const provable = areas.filter((area) => provesByTime(area.path));
    if (this.#ahead || provable.length === 0) return;
    const toRead = new Map(provable.map((area) => [area, new PathBatches()]));
    const stamps = new HashSet();
    const stampOf = stampReader();
    const barrier = await WriteBarrier.open(signal);
    await this.#forEachAlike(areas, signal, ({ area, entry }) => {
      const paths = toRead.get(area);
      if (!paths || !barrier.include({ id: idOf(entry), ctimeMs: changedAtMs(entry) })) return;
      stamps.add(stampOf(area.path, entry));
      paths.add(entry.path);
    });
    await barrier.wait(signal);
    // After a flush, the next write to a mapped page changes the file's stamp.
    await flushAll(provable.map((area) => area.path));
    const equal = new HashSet();
    await readFiles(helper, toRead, signal, (area, path) => equal.add(area.path + path));
    this.#ahead = { stamps, equal };
  }

  /** The paths of the unchanged files, for each area in order. Nothing may write meanwhile. */
  async unchanged(
    helper: StartHelper,
    areas: readonly Area[],
    signal: AbortSignal,
  ): Promise<HashSet[]> {
    const unchanged = new Map(areas.map((area) => [area, new HashSet()]));
    const toRead = new Map(areas.map((area) => [area, new PathBatches()]));
    const ahead = this.#ahead;
    const stampOf = stampReader();
    await this.#forEachAlike(areas, signal, ({ area, entry }) => {
      if (!ahead?.stamps.has(stampOf(area.path, entry))) toRead.get(area)!.add(entry.path);
      else if (ahead.equal.has(area.path + entry.path)) unchanged.get(area)!.add(entry.path);
    });
    await readFiles(helper, toRead, signal, (area, path) => unchanged.get(area)!.add(path));
    return [...unchanged.values()];
  }

  /** Lists the present files that have the size, time, owner and hard links of the fetched ones. */
  async #forEachAlike(
    areas: readonly Area[],
    signal: AbortSignal,
    take: (file: AreaFile) => void,
  ): Promise<void> {
    if (areas.every(hasNoEntries)) return;
    if (this.#fetched?.areaCount !== areas.length) {
      const signatures = new HashSet();
      await forEachFile(areas, "from", signal, (_, signature) => signatures.add(signature));
      this.#fetched = { areaCount: areas.length, signatures };
    }
    const { signatures } = this.#fetched;
    await forEachFile(areas, "path", signal, (file, signature) => {
      if (signatures.has(signature)) take(file);
    });
  }
}

const hasNoEntries = ({ path }: Area): boolean =>
  !exists(path) || (isDirectory(path) && namesIn(path).length === 0);

async function readFiles(
  helper: StartHelper,
  pathsByArea: ReadonlyMap<Area, PathBatches>,
  signal: AbortSignal,
  onEqual: (area: Area, path: string) => void,
): Promise<void> {
  for (const [area, paths] of pathsByArea) {
    const trees = [area.from, area.path] as const;
    await findEqualFiles(helper, { trees, paths, onEqual: (path) => onEqual(area, path) }, signal);
  }
}
