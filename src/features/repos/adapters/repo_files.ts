import { resolve } from "node:path";
import { FleetError } from "@/src/base/errors.ts";

const MAX_FILE_MIB = 16;

/** The files of a checkout, as one of its stacks sees them. */
export class RepoFiles {
  /** The stack's folder, where relative paths begin. */
  readonly here: string;
  readonly #root: string;

  /** `root` is the checkout's real path. */
  constructor(root: string, folder: string) {
    this.#root = root;
    this.here = resolve(root, folder);
  }

  /**
   * Returns the absolute form of a path, without `..`. Only that form is safe to open.
   * @throws FleetError forbidden if the path leads out of the repository, also through a symlink
   */
  async inside(path: string): Promise<string> {
    const whole = resolve(this.here, path);
    const real = await Deno.realPath(whole).catch((error) => {
      // Other failures do not prove that the path cannot be opened: its real path may be too long.
      const { NotFound, NotADirectory } = Deno.errors;
      return error instanceof NotFound || error instanceof NotADirectory ? whole : "";
    });
    if ([whole, real].every((one) => `${one}/`.startsWith(`${this.#root}/`))) return whole;
    throw new FleetError("forbidden", `${path} is outside the repository`);
  }

  /** @throws FleetError forbidden */
  async has(path: string): Promise<boolean> {
    return await Deno.stat(await this.inside(path)).then(() => true, () => false);
  }

  /** @throws FleetError not-found, forbidden, invalid */
  async read(path: string): Promise<Uint8Array> {
    const whole = await this.inside(path);
    const info = await Deno.stat(whole).catch(() => undefined);
    if (!info) throw new FleetError("not-found", `no such file: ${whole}`);
    if (info.size <= MAX_FILE_MIB * 1024 * 1024) return await Deno.readFile(whole);
    throw new FleetError(
      "invalid",
      `${path} has more than ${MAX_FILE_MIB} MiB: put it in an image`,
    );
  }
}
