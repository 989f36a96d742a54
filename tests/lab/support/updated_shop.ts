/** A web app with PostgreSQL, whose image gets new versions in a real registry, and its visitor. */
import assert from "node:assert/strict";
import { capture, must } from "@/src/adapters/lab_hosts/process.ts";
import type { UpdateStatus } from "@/src/features/updates/job/model/update.ts";
import { until } from "../../support/until.ts";
import { BINARY, type FleetLab } from "./fleet_lab.ts";
import { loadPostgresImage, POSTGRES_IMAGE } from "./postgres_image.ts";
import { LabRegistry, PASSWORD, USER } from "./registry.ts";
import { realClock } from "@/src/adapters/host/real_clock.ts";
import { sleep } from "@/src/base/clock.ts";

const PORT = 8080;
const WRITE_EVERY_MS = 150;
const SQL = "/pg/psql -qtA -v ON_ERROR_STOP=1 -h db -U postgres";
const WAIT = `until ${SQL} -c 'CREATE TABLE IF NOT EXISTS notes (id int)'; do sleep 0.2; done`;
const SERVE = "trap exit TERM; httpd -f -p 8000 -h /www & wait";
/** Destroys the rows, so that only the checkpoint can bring them back. */
const MIGRATE = `${SQL} -c 'DROP TABLE notes'; echo migrated >/files/state`;
const page = (status: number) => `printf 'Status: ${status}\\r\\n\\r\\n'`;

/** What a version runs, and how its front page answers. */
const KINDS = {
  good: [`${WAIT}; ${SERVE}`, 200],
  crashes: [`${WAIT}; ${MIGRATE}; echo "cannot start with $DB_PASSWORD"; exit 1`, 200],
  errors: [`${WAIT}; ${MIGRATE}; echo "no table notes"; ${SERVE}`, 500],
} as const;
export type Kind = keyof typeof KINDS;

export class UpdatedShop implements AsyncDisposable {
  readonly folder = Deno.makeTempDirSync({ prefix: "shop-" });
  /** The ids of the rows that the app has acknowledged, and the version that answered last. */
  readonly acknowledged: number[] = [];
  answering = 0;
  pushed = 0;
  /** The tag in the compose file. */
  tag = "latest";
  /** The longest time between two acknowledged rows. */
  longestGapMs = 0;
  /** The host on which commands run, and through which the visitor comes. */
  desk: string;
  readonly #builder: string;
  readonly #lab: FleetLab;
  readonly #registry: LabRegistry;
  #isOver = false;
  #writing: Promise<void> | undefined;

  private constructor(lab: FleetLab, registry: LabRegistry, desk: string) {
    [this.#lab, this.#registry, this.desk, this.#builder] = [lab, registry, desk, desk];
  }

  /** The registry is on `desk`, where the commands run. The database is on `data`. */
  static async start(
    lab: FleetLab,
    { desk = "h1", data = "h2", labels = "", tag = "latest" } = {},
  ) {
    await loadPostgresImage(lab.lab.hosts);
    const shop = new UpdatedShop(lab, await LabRegistry.start(lab.host(desk)), desk);
    shop.tag = tag;
    const login = ["registry", "login", "-u", USER, "--password-stdin", shop.#registry.address];
    assert.equal((await lab.tryWith(desk, login, PASSWORD)).code, 0);
    await shop.push("good");
    await Deno.writeTextFile(
      `${shop.folder}/compose.yaml`,
      `name: shop
services:
  app:
    image: ${shop.image}
    restart: unless-stopped
    environment: {DB_PASSWORD: hunter2hunter2}
    ports: ["${PORT}:8000"]
    volumes: ["files:/files"]
    depends_on: [db]
    deploy: {labels: {${labels}}, placement: {constraints: [node.hostname==${data}]}}
  db:
    image: ${POSTGRES_IMAGE}
    restart: unless-stopped
    user: "999"
    stop_signal: SIGINT
    command: sh -c 'test -e /data/db/PG_VERSION || exec serve-database; exec /pg/postgres -D /data/db -c listen_addresses="*" -c unix_socket_directories=/tmp'
    volumes: ["db:/data"]
    deploy: {placement: {constraints: [node.hostname==${data}]}}
volumes: {db: {}, files: {}}
`,
    );
    return shop;
  }

  get image(): string {
    return `${this.#registry.address}/app:${this.tag}`;
  }

  /** A folder for `docker --config`. */
  get login(): string {
    return this.#registry.login;
  }

  get url(): string {
    return `http://${this.#lab.host(this.desk).address}:${PORT}`;
  }

  /** Moves a tag to a new version. On the engines, the tag keeps the first one. */
  async push(kind: Kind, tag: string = this.tag): Promise<void> {
    const image = `${this.#registry.address}/app:${tag}`;
    const [[start, status], number] = [KINDS[kind], ++this.pushed];
    const context = `${this.folder}/image`;
    await Deno.mkdir(context, { recursive: true });
    const files = {
      "start": start,
      "index.cgi": page(status),
      "add": `${SQL} -c "INSERT INTO notes VALUES ($QUERY_STRING)" && ${
        page(200)
      } && echo ${number}`,
      "all": `${page(200)}; ${SQL} -c 'SELECT id FROM notes'; cat /files/state`,
    };
    for (const [name, text] of Object.entries(files)) {
      await Deno.writeTextFile(`${context}/${name}`, `#!/bin/sh\n${text}\n`, { mode: 0o755 });
    }
    const host = this.#lab.host(this.#builder);
    const docker = async (...args: string[]) => {
      const { code, stdout, stderr } = await host.docker([
        "--config",
        this.#registry.login,
        ...args,
      ]);
      assert.equal(code, 0, stderr);
      return stdout.trim();
    };
    const id = await docker("create", POSTGRES_IMAGE, "/www/cgi-bin/start");
    await docker("cp", `${context}/.`, `${id}:/www/cgi-bin`);
    const known = await docker("images", "-q", image);
    await docker("commit", id, image);
    await docker("push", "-q", image);
    await docker("rm", id);
    if (known !== "") await docker("tag", known, image);
  }

  /** Runs a command in the project's folder. */
  fleet(line: string) {
    const env = this.#lab.host(this.desk).env();
    return capture([BINARY, ...line.replace(/^fleet /, "").split(" ")], {
      cwd: this.folder,
      env,
      timeoutMs: 180_000,
    });
  }

  async must(line: string): Promise<string> {
    const { code, stdout, stderr } = await this.fleet(line);
    assert.equal(code, 0, `${line}: ${stdout}${stderr}`);
    return stdout + stderr;
  }

  async status(): Promise<UpdateStatus | undefined> {
    return (await this.#lab.get<UpdateStatus[]>(this.desk, "/fleet/updates"))[0];
  }

  #get(path: string): Promise<string | undefined> {
    return fetch(`${this.url}/cgi-bin/${path}`, { signal: AbortSignal.timeout(2_000) })
      .then(async (response) => response.ok ? await response.text() : void await response.text())
      .catch(() => undefined);
  }

  /** Writes rows until the shop is disposed. */
  visit(): void {
    this.#writing = (async () => {
      for (let id = 1, lastMs = performance.now(); !this.#isOver; id++) {
        const version = Number(await this.#get(`add?${id}`));
        if (version > 0) {
          this.acknowledged.push(id);
          this.longestGapMs = Math.max(this.longestGapMs, performance.now() - lastMs);
          [this.answering, lastMs] = [version, performance.now()];
        }
        await sleep(realClock, WRITE_EVERY_MS);
      }
    })();
  }

  /** Waits for new rows, and returns the version that takes them, and what is lost or migrated. */
  async serving(): Promise<{ version: number; lost: number[]; isMigrated: boolean }> {
    const before = this.acknowledged.length;
    await until("the app takes rows", () => this.acknowledged.length > before + 1);
    const wanted = [...this.acknowledged];
    let lines: string[] = [];
    await until(
      "the app lists its rows",
      async () => (lines = (await this.#get("all"))?.split("\n") ?? []).length > 1,
    );
    const found = new Set(lines.map(Number));
    const lost = wanted.filter((id) => !found.has(id));
    return { version: this.answering, lost, isMigrated: lines.includes("migrated") };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    await this.#writing;
    await must(["rm", "-r", this.folder]);
  }
}
