/**
 * A stack whose data is on two nodes and must be of one moment: `app` writes each number into a
 * file, and then into PostgreSQL on another node. `app` also has large media.
 */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import type { FleetLab } from "../support/fleet_lab.ts";
import { inContainer } from "../support/in_container.ts";
import { POSTGRES_IMAGE } from "../support/postgres_image.ts";

const DATABASE = "[ -e /data/db ] || exec /bin/serve-database; " +
  "exec /pg/postgres -D /data/db -c listen_addresses=* -c unix_socket_directories=/tmp";
/**
 * Notes in `start` what each start finds: its version, the secret, and both counters. One psql writes
 * 50 numbers, because a new one for each would keep half a core busy. It ends at the first error.
 */
const APP = String.raw`
psql() { /pg/psql -h db -U postgres -qtA -v ON_ERROR_STOP=1 "$@" 2>/dev/null; }
last() { busybox tail -n 1 /data/numbers 2>/dev/null || echo 0; }
until psql -c "CREATE TABLE IF NOT EXISTS numbers (n int)"; do sleep 0.2; done
row=$(psql -c "SELECT coalesce(max(n), 0) FROM numbers")
echo "$VERSION $(cat /run/secrets/word) $(last) $row" >/tmp/start
while :; do
  from=$(last)
  until psql -c "INSERT INTO numbers VALUES ($from)"; do sleep 0.1; done
  for n in $(busybox seq $((from + 1)) $((from + 50))); do
    echo "\\! echo $n >>/data/numbers"
    echo "INSERT INTO numbers VALUES ($n); SELECT pg_sleep(0.02);"
  done | psql >/dev/null
done`;

export class CountingStack {
  /** The manager that gets the commands. */
  manager = "h1";

  constructor(readonly lab: FleetLab, readonly folder: string) {}

  /** Runs a command as a user would type it, and returns its output. */
  async typed(line: string, expected = 0): Promise<string> {
    const { code, stdout, stderr } = await this.lab.host(this.manager)
      .exec(["sh", "-c", `cd ${this.folder} && ${line} 2>&1`], { timeoutMs: 180_000 });
    assert.equal(code, expected, `${line}\n${stdout}${stderr}`);
    return stdout;
  }

  /** `nodes` has the constraints of the app and of the database. */
  async deploy(version: string, nodes: readonly string[] = [], labels: object = {}): Promise<void> {
    const service = (script: string, constraint: string | undefined) => ({
      image: POSTGRES_IMAGE,
      command: ["sh", "-c", script.replaceAll("$", "$$$$")],
      deploy: { placement: { constraints: constraint ? [constraint] : [] } },
    });
    const app = {
      ...service(APP, nodes[0]),
      ...{ environment: { VERSION: version }, secrets: ["word"], stop_signal: "SIGKILL", labels },
      volumes: ["files:/data", "media:/wal"],
    };
    const db = {
      ...service(DATABASE, nodes[1]),
      user: "999",
      stop_signal: "SIGINT",
      volumes: ["db:/data"],
    };
    const file = {
      services: { app, db },
      volumes: { files: {}, media: {}, db: {} },
      secrets: { word: { file: "word" } },
    };
    await Deno.writeTextFile(`${this.folder}/word`, `word-${version}`);
    await Deno.writeTextFile(`${this.folder}/compose.yaml`, JSON.stringify(file));
    await this.typed("fleet stack deploy -d --resolve-image never -c compose.yaml shop");
    await this.started(version);
  }

  /** Runs a command in the app's container. */
  async inApp(command: string): Promise<string> {
    const [container] = await this.lab.containers("shop_app");
    if (!container) return "";
    return (await inContainer(this.lab, container, command)).stdout.trim();
  }

  async count(): Promise<number> {
    return Number(await this.inApp("busybox tail -n 1 /data/numbers"));
  }

  /** Waits for the app of this version and its secret, and returns the counters that it found. */
  async started(version: string): Promise<{ file: number; row: number }> {
    let words: string[] = [];
    await until(`version ${version} counts`, async () => {
      words = (await this.inApp("cat /tmp/start")).split(" ");
      return words[0] === version && await this.count() > Number(words[2]);
    });
    assert.equal(words[1], `word-${version}`);
    return { file: Number(words[2]), row: Number(words[3]) };
  }

  /** Checks that the app has started with data of one moment between two counts. */
  async foundMoment(version: string, [from, to]: readonly number[]): Promise<void> {
    const { file, row } = await this.started(version);
    assert(from! <= file && file <= to!, `${file} is not between ${from} and ${to}`);
    assert(row === file || row === file - 1, `the file has ${file}, and the database ${row}`);
  }

  /** Runs a backup, and returns its output with the counts before and after it. */
  async backUp(line: string): Promise<{ said: string; id: string; counts: number[] }> {
    const before = await this.count();
    const said = await this.typed(line);
    return { said, id: / as (\w{8}):/.exec(said)![1]!, counts: [before, await this.count()] };
  }

  async hosts(): Promise<string[]> {
    const all = await Promise.all(["shop_app", "shop_db"].map((name) => this.lab.containers(name)));
    return all.map((found) => found.map(({ host }) => host).join());
  }
}
