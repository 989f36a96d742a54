/**
 * A "gate" is a named pipe that makes restic wait until the containers are frozen. restic reads it
 * as its `--exclude-file` after it has opened the repository, so that slow step is no part of the
 * freeze.
 */
import { FleetError } from "@/src/base/errors.ts";

export class Gate {
  readonly path: string;
  /** Resolves when restic has opened the pipe and waits. */
  readonly reached: Promise<void>;
  #writer: Deno.FsFile | undefined;
  #isOpen = false;

  private constructor(path: string) {
    this.path = path;
    this.reached = Deno.open(path, { write: true }).then((writer) => {
      this.#writer = writer;
    });
  }

  /** @throws FleetError unavailable if no pipe can be created in the folder */
  static async make(folder: string): Promise<Gate> {
    const path = `${folder}/gate-${crypto.randomUUID()}`;
    const made = await new Deno.Command("mkfifo", { args: ["-m", "600", path] }).output();
    if (!made.success) throw new FleetError("unavailable", `cannot create a pipe in ${folder}`);
    return new Gate(path);
  }

  /**
   * Lets restic continue. If restic has not opened the pipe, {@link reached} resolves anyway.
   * Further calls do nothing.
   */
  async open(): Promise<void> {
    if (this.#isOpen) return;
    this.#isOpen = true;
    // Opening a pipe read-write never blocks. It also unblocks the constructor's `Deno.open`, which
    // is waiting for a reader.
    const both = await Deno.open(this.path, { read: true, write: true });
    await this.reached;
    this.#writer?.close();
    both.close();
    await Deno.remove(this.path);
  }
}
