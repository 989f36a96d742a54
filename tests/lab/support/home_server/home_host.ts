import { dirname } from "node:path";
import { stringify } from "yaml";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { findInner } from "@/src/adapters/lab_hosts/leftovers.ts";
import type { Output } from "@/src/adapters/lab_hosts/process.ts";
import { HOME } from "./folders.ts";

/** No command takes this long, even on a machine that is busy with other tests. */
const COMMAND_MS = 300_000;

/** What a host starts after it has booted, apart from its engine and its agent. */
export type StartScript = "disks" | "neighbours";

export interface RunOptions {
  /** The folder in the host. Default: the home folder. */
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly stdin?: string | Uint8Array;
  /** After this time the program is killed, and its exit code is 137. */
  readonly timeoutMs?: number;
}

/**
 * One machine of the home server, as a person sees it after `sudo -s`: `fleet` talks to its agent,
 * and `docker` and `docker compose` talk to its engine.
 */
export class HomeHost {
  readonly labHost: LabHost;
  readonly #scripts: Record<StartScript, string[]> = { disks: [], neighbours: [] };

  constructor(labHost: LabHost) {
    this.labHost = labHost;
  }

  get name(): string {
    return this.labHost.name;
  }

  get address(): string {
    return this.labHost.address;
  }

  /** Runs a program, and returns its output even if it fails. */
  run(argv: readonly string[], options: RunOptions = {}): Promise<Output> {
    const { cwd = HOME, env, ...rest } = options;
    return this.labHost.exec(["env", "-C", cwd, "--", ...argv], {
      timeoutMs: COMMAND_MS,
      ...rest,
      env: { HOME, PWD: cwd, DOCKER_HOST: `unix://${this.labHost.layout.engineSocket}`, ...env },
    });
  }

  /** Runs a shell script up to its first failing command, and returns its output. */
  try(script: string, options: RunOptions = {}): Promise<Output> {
    return this.run(["sh", "-ec", script], options);
  }

  /** Runs a program that must succeed, and returns its standard output. */
  async must(argv: readonly string[], options: RunOptions = {}): Promise<string> {
    const { code, stdout, stderr } = await this.run(argv, options);
    if (code === 0) return stdout;
    throw new Error(`${this.name}: ${argv.join(" ")}: exit code ${code}\n${stdout}${stderr}`);
  }

  /** Runs a shell script that must succeed, and returns its standard output. */
  sh(script: string, options: RunOptions = {}): Promise<string> {
    return this.must(["sh", "-ec", script], options);
  }

  /**
   * The path by which this process reaches a path of the host, with the host's mounts. It is valid
   * until the host crashes. A link to an absolute path leads out of the host.
   */
  path(inside: string): string {
    const first = findInner(this.labHost.layout.namespace, 1);
    if (first === undefined) throw new Error(`${this.name} is off: boot it to reach ${inside}`);
    return `/proc/${first}/root${inside}`;
  }

  /** Writes a file, and makes its folder if necessary. */
  async write(inside: string, text: string): Promise<void> {
    const path = this.path(inside);
    await Deno.mkdir(dirname(path), { recursive: true });
    await Deno.writeTextFile(path, text);
  }

  /** Writes a project's `compose.yaml`. */
  async writeProject(folder: string, project: object): Promise<void> {
    await this.write(
      `${folder}/compose.yaml`,
      stringify(project, { aliasDuplicateObjects: false }),
    );
  }

  read(inside: string): Promise<string> {
    return Deno.readTextFile(this.path(inside));
  }

  /** Runs a script now and in every {@link start}. `$host` is the host's folder in the lab. */
  async atEveryStart(kind: StartScript, script: string): Promise<void> {
    await this.#runAtStart(script);
    this.#scripts[kind].push(script);
  }

  /** Mounts the disks or starts the neighbours of a host that has booted again. */
  async start(kind: StartScript): Promise<void> {
    for (const script of this.#scripts[kind]) await this.#runAtStart(script);
  }

  async #runAtStart(script: string): Promise<void> {
    await this.sh(script, { env: { host: this.labHost.layout.folder } });
  }
}
