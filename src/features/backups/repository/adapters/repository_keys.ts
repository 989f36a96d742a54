/**
 * Adds and removes the keys of a restic repository. Besides the person's password there is one for
 * nodes that is derived from it, so that workers never get the person's.
 */
import { kindOf } from "@/src/base/errors.ts";
import type { NodesKey, RepositoryAccess } from "../model/backup_repository.ts";
import { shortResticId } from "../model/restic_ids.ts";
import { NODES_USER, nodesPassword, writeNodesKey } from "./nodes_key.ts";
import { Restic } from "./restic.ts";
import type { Key } from "./restic_format.ts";
import { silentMounts } from "@/src/features/volumes/disks/adapters/silent_mounts.ts";

const keysOf = (restic: Restic, signal: AbortSignal): Promise<{ id: string; current: boolean }[]> =>
  restic.json(["key", "list", "--no-lock"], { signal });

export class RepositoryKeys {
  readonly #access: RepositoryAccess;
  readonly #cache: string;
  readonly #restic: Restic;

  constructor(access: RepositoryAccess, dataDir: string) {
    this.#access = access;
    this.#cache = `${dataDir}/backups/cache`;
    this.#restic = new Restic(access, this.#cache);
  }

  /**
   * Adds the key for nodes, unless it exists, and returns it. Its password is derived and not
   * random, so a second call finds the same key.
   * @param from the person's password
   */
  async ensureNodesKey(
    signal: AbortSignal,
    from: string = this.#access.password,
  ): Promise<NodesKey> {
    const args = ["cat", "config", "--no-lock"];
    const { id: repository } = await this.#restic.json<{ id: string }>(args, { signal });
    const password = await nodesPassword(from, repository);
    const found = await this.#findKey(password, signal);
    return { id: found ?? await this.#addNodesKey(password, from, signal), password, repository };
  }

  /** Only a folder can get the key that opens fast, because restic chooses its keys' cost itself. */
  async #addNodesKey(password: string, from: string, signal: AbortSignal): Promise<string> {
    const { url } = this.#access;
    if (url.startsWith("/")) {
      const args = ["cat", "masterkey", "--no-lock"];
      const masterKey = await this.#restic.json<Key>(args, { signal });
      const key = { masterKey, password, personsKeyId: await this.#idOf(from, signal) };
      // After a failure, restic tries too, and names the fault of the storage.
      const id = await silentMounts.during([url], signal, () => writeNodesKey(url, key))
        .catch(() => undefined);
      if (id !== undefined) return await this.#idOf(password, signal, id);
    }
    return await this.#addKey(password, NODES_USER, signal);
  }

  /**
   * Adds both keys of a new password. Returns the nodes' new `key`, the id of the person's new key
   * (`ownKey`), and in `oldKeys` the id of the `old` password's key if it has one.
   */
  async addPassword(
    { password, old }: { readonly password: string; readonly old: string },
    signal: AbortSignal,
  ): Promise<{ key: NodesKey; ownKey: string; oldKeys: string[] }> {
    const oldKey = await this.#findKey(old, signal);
    const ownKey = await this.#findKey(password, signal) ??
      await this.#addKey(password, "fleet", signal);
    const key = await this.ensureNodesKey(signal, password);
    return { key, ownKey, oldKeys: oldKey ? [oldKey] : [] };
  }

  /** Removes those of the keys that are still there. */
  async remove(ids: readonly string[], signal: AbortSignal): Promise<void> {
    for (const { id } of await keysOf(this.#restic, signal)) {
      if (ids.map(shortResticId).includes(shortResticId(id))) {
        await this.#restic.command(["key", "remove", id], { signal });
      }
    }
  }

  /** Adds a key for the password, and returns its id. */
  async #addKey(password: string, user: string, signal: AbortSignal): Promise<string> {
    const input = new TextEncoder().encode(`${password}\n`);
    await this.#restic.command(["key", "add", "--user", user], { signal, input });
    return await this.#idOf(password, signal);
  }

  /** The id of the key that the password opens, or undefined if there is none. */
  #findKey(password: string, signal: AbortSignal): Promise<string | undefined> {
    return this.#idOf(password, signal).catch((error: unknown) => {
      if (kindOf(error) !== "unauthorized") throw error;
      return undefined;
    });
  }

  /**
   * The id of the key that the password opens. restic tries `key` first.
   * @throws FleetError unauthorized if there is none
   */
  async #idOf(password: string, signal: AbortSignal, key: string = ""): Promise<string> {
    const { url, env } = this.#access;
    const keys = await keysOf(new Restic({ url, env, password, key }, this.#cache), signal);
    return shortResticId(keys.find(({ current }) => current)?.id ?? "");
  }
}
