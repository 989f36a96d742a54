/**
 * Finds "silent" mounts: network and FUSE file systems whose server does not answer. Work on their
 * paths then fails instead of hanging. A child process probes each mount, because a call of the
 * agent would hold one of its few threads until the server is back.
 */
import { realClock } from "@/src/adapters/host/real_clock.ts";
import type { Clock } from "@/src/base/clock.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { Faults } from "@/src/base/faults.ts";
import { hasServer, mountOf, type MountPoint, readMounts, resolvePath } from "./mounts.ts";

/** The disks of a NAS can take 15 s to wake up. */
const SILENT_MS = 20_000;
const CHECK_EVERY_MS = 10_000;

export interface MountPorts {
  readonly clock: Clock;
  /** The mount points of the network and FUSE file systems that the paths are on. */
  mountsOf(paths: readonly string[]): Promise<string[]>;
  /** Changes when something else is mounted at the path, and is undefined if nothing is. */
  idOf(mount: string): string | undefined;
  /** Resolves when the mount's server has answered, even with an error. */
  ask(mount: string): Promise<unknown>;
}

/** A question to a mount's server that has no answer yet. */
interface Probe {
  /** The id of the mount that was asked. */
  readonly id: string | undefined;
  /** Resolves with the answer, or when the answer is late. */
  readonly done: Promise<void>;
  /** Forgets the probe, and counts the mount as answering. */
  end(): void;
}

export class SilentMounts {
  readonly #ports: MountPorts;
  /** At most one open probe for each mount. */
  readonly #probes = new Map<string, Probe>();
  readonly #silent = new Set<string>();
  /**
   * The paths of the last call of `during`. `watch` probes them too, because the node has no other
   * record of where the backup repository is.
   */
  #lastUsed: readonly string[] = [];
  #faults: Faults | undefined;

  constructor(ports: MountPorts) {
    this.#ports = ports;
  }

  /**
   * Probes the mounts of these paths. Fails at once for a mount that is known to be silent.
   * @throws FleetError invalid, which no caller retries
   */
  async check(paths: readonly string[]): Promise<void> {
    // Give up the probe of a mount that was detached or replaced, because it never gets an answer.
    for (const [mount, probe] of this.#probes) {
      if (probe.id !== this.#ports.idOf(mount)) probe.end();
    }
    const mounts = await this.#ports.mountsOf(paths);
    await Promise.all(
      mounts.map((mount) => this.#probes.get(mount)?.done ?? this.#startProbe(mount)),
    );
    const silent = mounts.find((mount) => this.#silent.has(mount));
    if (silent === undefined) return;
    throw new FleetError("invalid", `the mount ${silent} does not answer: check its server`);
  }

  /** Whether the path, which has no links, is on a mount that has not answered its last check. */
  holds(path: string): boolean {
    return [...this.#silent].some((mount) => `${path}/`.startsWith(`${mount}/`));
  }

  /** Runs `work`. If a mount of the paths falls silent, fails without waiting for `work` to end. */
  async during<T>(
    paths: readonly string[],
    caller: AbortSignal,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    this.#lastUsed = paths;
    await this.check(paths);
    const stop = new AbortController();
    const { promise: silence, reject } = Promise.withResolvers<never>();
    const end = this.#regularly(() =>
      this.check(paths).catch((error: unknown) => {
        reject(error);
        stop.abort(error);
      })
    );
    return await Promise.race([silence, work(AbortSignal.any([caller, stop.signal]))]).finally(end);
  }

  /**
   * Probes the mounts of `paths` regularly, until the returned function is called. From now on,
   * every silent mount is reported to `faults`.
   */
  watch(paths: () => Promise<readonly string[]>, faults: Faults | undefined): () => void {
    this.#faults = faults;
    return this.#regularly(() =>
      paths().then((watched) => this.check([...watched, ...this.#lastUsed])).catch(() => {})
    );
  }

  /** Calls `act` at a fixed period. The returned function ends that. */
  #regularly(act: () => Promise<void>): () => void {
    let cancel: () => void;
    const schedule = () => {
      cancel = this.#ports.clock.after(CHECK_EVERY_MS, () => {
        schedule();
        void act();
      });
    };
    schedule();
    return () => cancel();
  }

  /** Asks the mount's server, and counts the mount as silent while the answer is late. */
  #startProbe(mount: string): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = this.#ports.clock.after(SILENT_MS, () => {
      this.#silent.add(mount);
      this.#report();
      resolve();
    });
    const end = () => {
      if (this.#probes.get(mount)?.done !== promise) return;
      cancel();
      this.#probes.delete(mount);
      if (this.#silent.delete(mount)) this.#report();
      resolve();
    };
    this.#probes.set(mount, { id: this.#ports.idOf(mount), done: promise, end });
    this.#ports.ask(mount).then(end, end);
    return promise;
  }

  #report(): void {
    this.#faults?.end("mount-silent");
    if (this.#silent.size > 0) this.#faults?.note("mount-silent", [...this.#silent].join(", "));
  }
}

/** The mount points of the network and FUSE file systems that the paths are on. */
export async function mountsOf(
  paths: readonly string[],
  mounts: MountPoint[] = paths.length > 0 ? readMounts() : [],
): Promise<string[]> {
  if (!mounts.some(({ type }) => hasServer(type) || type === "autofs")) return [];
  const found = new Set<string>();
  for (const given of new Set(paths)) {
    const { path } = await resolvePath(given, mounts, hasServer).catch(() => ({ path: given }));
    const mount = mountOf(mounts, path);
    if (hasServer(mount.type)) found.add(mount.path);
  }
  return [...found];
}

/** The mounts belong to the process, so it has one list of the silent ones. */
export const silentMounts: SilentMounts = new SilentMounts({
  clock: realClock,
  mountsOf,
  idOf: (mount) => readMounts().findLast(({ path }) => path === mount)?.id,
  // A question about free space always goes to the server, because it is never cached.
  ask: async (mount) => await new Deno.Command("stat", { args: ["-f", "--", mount] }).output(),
});
