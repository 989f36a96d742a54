/**
 * Writes the missing files of a project's folder on this node, during a restore or a recovery. An
 * item that must not go to its old path goes to a "spare" folder of fleet, from which a person can
 * copy it.
 */
import { dirname } from "node:path";
import { FleetError } from "@/src/base/errors.ts";
import { checkStackName } from "@/src/core/stack/naming.ts";
import { cleanPath } from "@/src/model/data/task_data.ts";
import { ArrivingOrders, type Piece } from "./arriving_orders.ts";
import type {
  ProjectItem,
  ProjectOrder,
  WrittenProject,
} from "../../records/model/project_folder.ts";
import { silentMounts } from "@/src/features/volumes/disks/adapters/silent_mounts.ts";
import type { PathAccess } from "@/src/features/stacks/records/model/stack.ts";
import { type AccessByPath, accessByPath, addItem } from "./add_item.ts";
import { findMissing, hasComposeFile, isInProject } from "./missing_items.ts";

export class ProjectFolders {
  readonly #spare: string;
  readonly #isAllowed: (path: string) => Promise<boolean>;
  readonly #orders = new ArrivingOrders();

  /**
   * @param spare the parent of the spare folders, of which each version of a stack has its own
   * @param isAllowed whether a restore may write to a path
   */
  constructor(spare: string, isAllowed: (path: string) => Promise<boolean>) {
    this.#spare = spare;
    this.#isAllowed = isAllowed;
  }

  /**
   * Collects the pieces of an order. The last piece writes the files, and returns the result.
   * Earlier pieces return an empty result.
   * @throws FleetError invalid
   */
  async receive(piece: Piece): Promise<WrittenProject> {
    const order = this.#orders.add(piece);
    return order ? await this.#write(order) : { written: [] };
  }

  /**
   * Writes the order's missing items. The result has the paths that are back, and the `spare`
   * folder if an item went there. `hasPrivateSecrets` says that a secret's file is not known to
   * have its former mode, so a container may be unable to read it.
   */
  async #write(order: ProjectOrder): Promise<WrittenProject> {
    await checkPaths(order);
    const { itemsToWrite, missingPaths } = await findMissing(order);
    // A path's "access" is its owner and its mode.
    const formerAccess = accessByPath(order.access);
    const written = new Set<string>();
    let spare: string | undefined;
    let hasPrivateSecrets = false;
    for (const item of itemsToWrite) {
      const { path, role } = item;
      // An earlier item that mounts the whole folder may have brought the person's own compose
      // file.
      if (role === "compose" && await hasComposeFile(order)) continue;
      const isWritten = await this.#tryOldPath(order, item, formerAccess);
      // Only an item that was missing as a whole is reported, or goes to the spare folder.
      if (!missingPaths.has(path)) continue;
      if (isWritten) {
        written.add(path);
        hasPrivateSecrets ||= role === "secret" && await hasOtherMode(path, formerAccess.get(path));
      } else {
        spare = await this.#addToSpareFolder(order, item);
      }
    }
    return { written: [...written], hasPrivateSecrets, ...(spare && { spare }) };
  }

  /**
   * Writes the item to its old path. Returns false if that is forbidden, or a link is in the way.
   */
  async #tryOldPath(
    order: ProjectOrder,
    item: ProjectItem,
    access: AccessByPath,
  ): Promise<boolean> {
    if (!await this.#mayWriteInPlace(order, item.path)) return false;
    return await addItem(item.path, item, access);
  }

  /** `order.inPlace` is the manager's permission to use the old paths. */
  async #mayWriteInPlace(order: ProjectOrder, path: string): Promise<boolean> {
    return order.inPlace && isInProject(order, path) && await this.#isAllowed(path);
  }

  /** Returns the spare folder of the order's version. */
  async #addToSpareFolder(order: ProjectOrder, item: ProjectItem): Promise<string> {
    await Deno.mkdir(dirname(this.#spare), { recursive: true });
    await Deno.mkdir(this.#spare, { recursive: true, mode: 0o700 });
    const folder = `${await Deno.realPath(this.#spare)}/${order.stack}.${order.version}`;
    await addItem(folder + item.path, item, accessByPath(order.access, folder));
    return folder;
  }
}

/** @throws FleetError invalid; also throws if a mount does not answer */
export async function checkPaths({ stack, folder, items }: ProjectOrder): Promise<void> {
  checkStackName(stack);
  const paths = [folder, ...items.map(({ path }) => path)];
  if (paths.some((path) => path !== cleanPath(path))) {
    throw new FleetError("invalid", `a path of ${stack} is damaged: choose another backup`);
  }
  await silentMounts.check(paths);
}

const hasOtherMode = async (path: string, former: PathAccess | undefined): Promise<boolean> =>
  ((await Deno.lstat(path)).mode! & 0o777) !== former?.Mode;
