/** A project of the home server whose data the contract saves, damages and compares. */
import assert from "node:assert/strict";
import { basename, resolve } from "node:path";
import { addOddities, damageOddities, printTrees } from "../../../support/tree_print.ts";
import { until } from "../../../support/until.ts";
import { DATA, HOME, PROJECTS } from "../../support/home_server/folders.ts";
import type { HomeHost } from "../../support/home_server/home_host.ts";
import { idleService } from "../../support/home_server/images.ts";
import { type Layout, LAYOUTS } from "../../support/home_server/layouts.ts";

export const ALL_LAYOUTS = Object.keys(LAYOUTS) as Layout[];
const SQLITE_FILE = `${LAYOUTS["SQLite file"].folder}/app.db`;
const CHILD = `${LAYOUTS["mount inside"].folder}/data/child`;
const SUBVOLUME = `${LAYOUTS["Btrfs subvolume"].folder}/data`;

const mountsOf = (layout: Layout): [string, string[]][] =>
  Object.entries(LAYOUTS[layout].services).map((
    [name, service],
  ) => [name, (service as { volumes: string[] }).volumes]);

const sourcesOf = (layout: Layout): string[] =>
  mountsOf(layout).flatMap(([, mounts]) => mounts).map((mount) =>
    resolve(LAYOUTS[layout].folder, mount.split(":")[0]!)
  );

export class Subject {
  readonly stack: string;
  /** The first mount of each service. Commands for a volume take the service's other mounts along. */
  readonly names: readonly string[];
  /** The data that the stack's restore has replaced. */
  damaged: readonly string[] = [];
  readonly #folder: string;
  readonly #mounts: [string, string[]][];
  readonly #sources: readonly string[];

  /** Several layouts become one project, whose only service mounts all their data and a volume. */
  constructor(layouts: readonly Layout[]) {
    this.#sources = layouts.flatMap(sourcesOf);
    const all = [...this.#sources, "named"].map((source, i) => `${source}:/mnt/${i}`);
    this.#folder = layouts.length > 1 ? `${PROJECTS}/all` : LAYOUTS[layouts[0]!].folder;
    this.#mounts = layouts.length > 1 ? [["app", all]] : mountsOf(layouts[0]!);
    this.stack = basename(this.#folder);
    this.names = this.#mounts.map(([, [first]]) => resolve(this.#folder, first!.split(":")[0]!))
      .filter((name, i, [outer]) => i === 0 || !name.startsWith(`${outer}/`));
  }

  get #folders(): string[] {
    const volume = "$(docker volume inspect -f '{{.Mountpoint}}' all_named)";
    return [
      ...this.#sources.filter((path) => path !== SQLITE_FILE),
      ...this.#sources.some((path) => CHILD.startsWith(path)) ? [CHILD] : [],
      ...this.stack === "all" ? [volume] : [],
    ];
  }

  get #files(): string[] {
    return this.#sources.filter((path) => path === SQLITE_FILE);
  }

  async start(host: HomeHost): Promise<void> {
    const services = Object.fromEntries(
      this.#mounts.map(([name, mounts]) => [name, idleService(...mounts)]),
    );
    await host.writeProject(this.#folder, { services, volumes: { named: null } });
    await host.sh(["fleet up", ...this.#folders.map(addOddities)].join("\n"), {
      cwd: this.#folder,
    });
  }

  /** Starts a safe update with these settings. Their file lies outside the data. */
  async update(host: HomeHost, app: object): Promise<string> {
    await host.writeProject(`${DATA}/update`, { services: { app } });
    const line = `fleet up --safe -f compose.yaml -f ${DATA}/update/compose.yaml 2>&1`;
    return (await host.try(line, { cwd: this.#folder })).stdout;
  }

  async damage(host: HomeHost): Promise<void> {
    const files = this.#files.map((file) => `echo bad >>${file}`);
    await host.sh([...this.#folders.map(damageOddities), ...files].join("\n"));
  }

  /** All data as the containers see it. The volume's path differs between hosts. */
  async print(host: HomeHost): Promise<string[]> {
    const text = await host.sh(
      printTrees([...this.#folders.map((path) => `${path}/.`), ...this.#files]),
    );
    return text.replaceAll(host.labHost.layout.folder, "").split("\n");
  }

  /** Changes if a folder is replaced by another one, or a file loses `+C`. */
  identity(host: HomeHost): Promise<string> {
    const folders = this.#folders.flatMap((path) => [path, `${path}/odd/deep`]);
    const flags = this.#sources.includes(SUBVOLUME)
      ? `lsattr -d ${SUBVOLUME} ${SUBVOLUME}/rows`
      : "";
    return host.sh(`stat -Lc '%n %i %w' ${[this.#folder, ...folders].join(" ")}; ${flags}`);
  }

  /** Whether the data has left its folders, and no swap is left unfinished. */
  async isSetAside(host: HomeHost): Promise<boolean> {
    const folders = this.#folders.filter((path) => path.startsWith("/"));
    const { code } = await host.try(
      `for folder in ${folders.join(" ")}; do test ! -e $folder/odd || exit 1; done
      test -z "$(ls ${host.labHost.layout.folder}/docker/fleet-volumes/replacing)"`,
    );
    return code === 0;
  }

  async containers(host: HomeHost, filter = ""): Promise<string[]> {
    const ids = await host.sh(
      `docker ps -q -f label=com.docker.stack.namespace=${this.stack} ${filter}`,
    );
    return ids.split("\n").filter((id) => id !== "");
  }

  /** If data lies in the user's home, the folder that fleet has made above it is the user's. */
  async expectOwnHome(host: HomeHost): Promise<void> {
    if (!this.#sources.some((path) => path.startsWith(`${HOME}/apps/`))) return;
    assert.equal(await host.sh(`stat -c %u ${HOME}/apps`), "1000\n");
  }

  /** Checks that the app runs on this host, with exactly this data. */
  async expect(host: HomeHost, wanted: readonly string[], ignored?: RegExp): Promise<void> {
    await until(
      `${this.stack} runs on ${host.name}`,
      async () => (await this.containers(host)).length === this.#mounts.length,
    )
      .catch(async (error) =>
        assert.fail(
          `${error}: ${
            (await host.try(`fleet stack ps --no-trunc ${this.stack}; fleet doctor`)).stdout
          }`,
        )
      );
    const setOf = (lines: readonly string[]) => new Set(lines.filter((one) => !ignored?.test(one)));
    const [found, all] = [setOf(await this.print(host)), setOf(wanted)];
    assert.deepEqual(
      [...found.difference(all)].slice(0, 20),
      [...all.difference(found)].slice(0, 20),
    );
  }
}
