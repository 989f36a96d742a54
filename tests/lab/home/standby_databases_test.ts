/** Real databases under writes lose their machine, and are sound on the standby. */
import assert from "node:assert/strict";
import { realClock } from "@/src/adapters/host/real_clock.ts";
import { sleep } from "@/src/base/clock.ts";
import type { ClusterStatus } from "@/src/features/stacks/status/app_status.model.ts";
import { until } from "../../support/until.ts";
import {
  BANK,
  BANK_PROJECT,
  type BankDatabase,
  BROKEN_RULES,
  ENTRIES,
  SCHEMA,
  shuffle,
  transfer,
} from "../support/databases/bank.ts";
import { Connection } from "../support/databases/connection.ts";
import { type Container, liveContainers } from "../support/databases/containers.ts";
import { type HomeServer, PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { loadToolsImage } from "../support/home_server/images.ts";
import { loadMariadbImage } from "../support/mariadb_image.ts";
import { loadPostgresImage } from "../support/postgres_image.ts";

const cwd = `${PROJECTS}/bank`;
/** The later copies change the files that the earlier ones have brought. */
const LATER_COPIES = 3;
const PATIENCE_MS = 300_000;
/** The rest of a writer between two rounds, which leaves the agents some processor time. */
const REST_MS = 50;
const ROUNDS_PER_CHECKPOINT = 40;

function containerOf(server: HomeServer, { name }: BankDatabase): Container {
  const found = liveContainers(server.lab.lab.hosts).find(({ service }) =>
    service === `bank_${name}`
  );
  if (!found) throw new Error(`${name} has no container`);
  return found;
}

async function ask(server: HomeServer, database: BankDatabase, sql: string): Promise<string[]> {
  await using connection = new Connection(database, containerOf(server, database));
  return await connection.ask(sql);
}

async function untilAllAnswer(server: HomeServer): Promise<void> {
  for (const database of BANK) {
    const answers = async () => (await ask(server, database, "SELECT 1;")).length === 1;
    await until(`${database.name} answers`, answers, PATIENCE_MS, 500);
  }
}

/** Clients that write until their first error. */
class Writers implements AsyncDisposable {
  /** For each transfer, the time by which all databases had confirmed it. */
  readonly confirmedMs: number[] = [];
  readonly errors: unknown[] = [];
  readonly #connections = new AsyncDisposableStack();
  readonly #loops: Promise<unknown>[] = [];

  constructor(server: HomeServer) {
    const connect = (database: BankDatabase) =>
      this.#connections.use(new Connection(database, containerOf(server, database)));
    const inOrder = BANK.map(connect);
    this.#repeat(async (round) => {
      for (const connection of inOrder) await connection.ask(transfer(round));
      this.confirmedMs.push(Date.now());
    });
    for (const database of BANK) {
      const connection = connect(database);
      this.#repeat(async (round) => {
        await connection.ask(shuffle(round));
        if (round % ROUNDS_PER_CHECKPOINT === 0) await connection.ask(database.checkpoint);
      });
    }
  }

  #repeat(write: (round: number) => Promise<void>): void {
    const loop = async () => {
      for (let round = 1;; round++) {
        await write(round);
        await sleep(realClock, REST_MS);
      }
    };
    this.#loops.push(loop().catch((error) => this.errors.push(error)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#connections.disposeAsync();
    await Promise.all(this.#loops);
  }
}

/** Waits for a copy from after `afterMs`. @returns its time, up to which `status` promises all */
async function untilCopied(server: HomeServer, afterMs: number): Promise<number> {
  let copyAtMs = 0;
  const isCopied = async () => {
    const { Apps } = await server.lab.get<ClusterStatus>("h1", "/fleet/status");
    const fate = Apps[0]?.IfMachineDies[0];
    if (fate?.Kind !== "fails-over") throw new Error(`status expects ${JSON.stringify(fate)}`);
    copyAtMs = Date.parse(fate.Loss.CopyAt);
    return copyAtMs > afterMs;
  };
  await until("a newer copy has arrived", isCopied, PATIENCE_MS, 500);
  return copyAtMs;
}

async function openBank(server: HomeServer): Promise<void> {
  const h1 = server.host("h1");
  await server.form({ managers: 3 });
  await loadToolsImage(h1);
  await loadPostgresImage([h1.labHost]);
  await loadMariadbImage(h1.labHost);
  await h1.writeProject(cwd, BANK_PROJECT);
  await h1.sh("fleet up --quiet", { cwd });
  await untilAllAnswer(server);
  for (const database of BANK) await ask(server, database, SCHEMA);
}

/** @returns the number of transfers that `fleet status` has promised to keep */
async function cutPowerUnderWrites(server: HomeServer): Promise<number> {
  const h1 = server.host("h1");
  await using writers = new Writers(server);
  await h1.sh("fleet stack standby --every 10s --failover 30s", { cwd });
  const firstCopyAtMs = await untilCopied(server, 0);
  let copyAtMs = firstCopyAtMs;
  for (let copy = 0; copy < LATER_COPIES; copy++) copyAtMs = await untilCopied(server, copyAtMs);
  assert.deepEqual(writers.errors, [], "the copies have disturbed a client");
  await h1.labHost.crash();
  const promised = writers.confirmedMs.filter((ms) => ms < copyAtMs);
  assert.ok(promised.at(-1)! > firstCopyAtMs, "the later copies had no transfers to bring");
  return promised.length;
}

Deno.test("PostgreSQL, MariaDB and SQLite pass their own checks after a failover under writes", (t) =>
  withHomeServer("standby-databases", { hosts: 3 }, async (server) => {
    await openBank(server);
    const promised = await cutPowerUnderWrites(server);
    await untilAllAnswer(server);

    for (const database of BANK) {
      await t.step(`${database.name} is sound`, async () => {
        const { host, id } = containerOf(server, database);
        const [script, output] = database.check;
        const said = await server.host(host).must(["docker", "exec", id, "sh", "-ec", script]);
        assert.equal(said, output);
        assert.deepEqual(await ask(server, database, BROKEN_RULES), []);
      });
    }

    await t.step(
      "all have the transfers of one moment, and none that was promised is lost",
      async () => {
        const counts: number[] = [];
        for (const database of BANK) counts.push(Number(await ask(server, database, ENTRIES)));
        const summary = `the databases have ${counts.join(", ")} transfers; promised: ${promised}`;
        // A transfer goes to one database after the other, so only the last can be in some of them.
        assert.deepEqual(counts, counts.toSorted((a, b) => b - a), summary);
        assert.ok(counts[0]! - counts.at(-1)! <= 1, summary);
        assert.ok(counts.at(-1)! >= promised, summary);
      },
    );

    await t.step("every page of PostgreSQL has its checksum", async () => {
      const { host, id } = containerOf(server, BANK[0]!);
      await server.host(host).sh(`fleet compose -p bank stop
docker run --rm -u 999 --volumes-from ${id} $(docker inspect -f '{{.Image}}' ${id}) \\
  /pg/pg_checksums --check /data/db`);
    });
  }));
