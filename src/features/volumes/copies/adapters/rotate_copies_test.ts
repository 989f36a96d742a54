import assert from "node:assert/strict";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { silentLogger } from "@/src/base/log.ts";
import { needing } from "@/tests/support/needs.ts";
import { NodeVolumes } from "../../node_volumes/node_volumes.adapters.ts";
import { birthsIn, sizesOf } from "../../content/data_facts.adapters.ts";
import { exists, namesIn } from "../../disks/adapters/folders.ts";
import { keyOf } from "../../disks/adapters/own_folder.ts";
import { listAside, newAside } from "../../set_aside/adapters/entries.ts";
import { keptSource } from "../../kept/adapters/kept_source.ts";
import { keepCopies } from "./rotate_copies.ts";
import { adopt, prune } from "@/tests/support/received_data.ts";
import { startInnerHelper } from "@/tests/support/inner_helper.ts";

const withRsync = needing("rsync");
const { signal } = new AbortController();
const MINUTE_MS = 60_000;

/** A node with the copies of the folders `main` and `other`, whose originals are in `source`. */
class Standby {
  readonly own: string;
  readonly node: NodeVolumes;
  nowMs = Date.now();

  constructor(readonly root: string) {
    const request = (_: string, path: string) =>
      Promise.resolve(
        Response.json(path.startsWith("/containers") ? [] : { DockerRootDir: `${root}/node` }),
      );
    this.node = new NodeVolumes(
      { request } as unknown as EngineApi,
      `${root}/node`,
      silentLogger,
      startInnerHelper,
    );
    this.own = `${root}/node/fleet-volumes`;
  }

  name = (part: string): string => `${this.root}/live/${part}`;
  directory = (part: string): string => `${this.own}/copies/${keyOf(this.own, this.name(part))}`;
  sh = (line: string): Promise<string> => must(["sh", "-ec", `cd ${this.root}/source; ${line}`]);

  /** Runs `change` on the source, copies a minute later, and returns the losses as `PART KIND`. */
  async copy(change = "true"): Promise<string[]> {
    await this.sh(change);
    const at = new Date(this.nowMs += MINUTE_MS).toISOString();
    const copies = [];
    for (const part of ["main", "other"]) {
      const directory = this.directory(part);
      await this.sh(
        `mkdir -p ${directory}; rsync -acH --link-dest=../current ${part}/ ${directory}/next 2>&1`,
      );
      const source = `${this.root}/source/${part}`;
      const { bytes, files } = await sizesOf(source, signal);
      const content = { bytes, files, ...await birthsIn(source) };
      copies.push({ name: this.name(part), directory, facts: { ...content, at, from: "a" } });
    }
    const losses = await keepCopies(this.own, copies);
    return losses.map(({ Name, Kind }) => `${Name.split("/").at(-1)} ${Kind}`);
  }

  aside(part: string) {
    return listAside(this.own).filter(({ name }) => name === this.name(part));
  }

  async failOver(): Promise<void> {
    const parts = ["main", "other"].map((part) => ({ name: this.name(part) }));
    const at = new Date(this.nowMs).toISOString();
    await this.node.received.adoptAll("replace", "copies", { at, parts }, signal);
  }

  async state(examines: boolean): Promise<string> {
    const { Copies } = await this.node.received.copyStates([this.name("main")], examines, signal);
    if (Copies[0]!.At === undefined) return "gone";
    return Copies[0]!.IsChanged ? "changed" : "intact";
  }
}

/** `other` begins with 2 MB. */
function test(title: string, run: (standby: Standby) => Promise<void>): void {
  withRsync.test(title, async () => {
    const root = await Deno.makeTempDir({ dir: "/var/tmp", prefix: "copy-losses-" });
    const standby = new Standby(root);
    try {
      await must(["mkdir", "-p", `${root}/source/main`, `${root}/source/other`, `${root}/node`]);
      await standby.sh("seq 300000 >other/large");
      await run(standby);
    } finally {
      await standby.node.close();
      await Deno.remove(root, { recursive: true });
    }
  });
}

const SQLITE = "printf 'SQLite format 3\\0' >main/app.db; seq 1000 >>main/app.db";
/** Waits until new files get a later time than the earlier ones, because timestamps are coarse. */
const LATER = "touch ../a; until touch ../b; [ ../b -nt ../a ]; do :; done";

test("emptied data is reported until it is back, and its copy shares the rest", async (standby) => {
  await standby.copy("seq 9000 >main/photo");
  assert.deepEqual(await standby.copy("mv main/photo .."), ["main emptied"]);
  assert.deepEqual(await standby.copy(), ["main emptied"]);
  const inodeIn = (tree: string) => Deno.statSync(`${tree}/large`).ino;
  assert.equal(
    inodeIn(standby.aside("other")[0]!.path),
    inodeIn(`${standby.directory("other")}/current`),
  );
  assert.deepEqual(await standby.copy("cp ../photo main"), []);
});

test("a prune of the last good copy ends the loss", async (standby) => {
  await standby.copy("echo key >main/key; touch -d '1 year ago' main/key");
  assert.deepEqual(await standby.copy("rm main/key"), ["main emptied"]);
  await prune(standby.node, [standby.aside("main")[0]!.id]);
  assert.deepEqual(await standby.copy(), []);
});

test("the last good copy of lost data outlasts the limit of set-aside copies", async (standby) => {
  const build = `${LATER}; rm -r other; mkdir other; seq 300000 >other/large`;
  await standby.copy("seq 9000 >main/photo");
  for (let i = 0; i < 2; i++) assert.deepEqual(await standby.copy(build), []);
  await standby.copy("rm main/photo");
  for (let i = 0; i < 4; i++) assert.deepEqual(await standby.copy(build), ["main emptied"]);
  assert.equal(standby.aside("other").length, 6);
});

test("files that pass through an inbox are no loss, and those that stayed are", async (standby) => {
  await standby.copy("echo one >main/1; echo two >main/2");
  await standby.copy("rm main/*");
  await standby.copy("seq 5000 >main/stuck");
  standby.nowMs += 120 * MINUTE_MS;
  await standby.copy();
  await standby.copy("seq 50000 >main/scan");
  await standby.copy("rm main/scan");
  assert.deepEqual(listAside(standby.own), []);
  assert.deepEqual(await standby.copy("rm main/stuck"), ["main emptied"]);
});

test("a new database, or most of an app's data, is no inbox", async (standby) => {
  await standby.copy();
  await standby.copy(SQLITE);
  assert.deepEqual(await standby.copy("rm main/*"), ["main emptied"]);
  await standby.copy("seq 900000 >other/new");
  assert.deepEqual(await standby.copy("rm other/new"), ["main emptied", "other shrunk"]);
});

for (
  const [database, files, log] of [
    ["SQLite", SQLITE, "main/app.db-wal"],
    [
      "PostgreSQL",
      "mkdir main/pg_wal; echo 17 >main/PG_VERSION",
      "main/pg_wal/00000001000000000000000A",
    ],
    ["MariaDB", "seq 9000 >main/ibdata1", "main/mysql-bin.000001"],
  ]
) {
  test(`a log that ${database} recycles is no loss`, async (standby) => {
    await standby.copy(`${files}; seq 90000 >${log}`);
    await standby.copy(`rm ${log}`);
    assert.deepEqual(listAside(standby.own), []);
  });
}

test("Redis may rewrite its log, but not begin anew", async (standby) => {
  const files = (n: number, baseKeys: number, logKeys: number) =>
    `${LATER}; mkdir -p main/appendonlydir; cd main/appendonlydir; rm -f *; ` +
    `seq ${baseKeys} >appendonly.aof.${n}.base.rdb; seq ${logKeys} >appendonly.aof.${n}.incr.aof`;
  await standby.copy(files(1, 1, 90_000));
  assert.deepEqual(await standby.copy(files(2, 10, 1)), []);
  await standby.copy(files(2, 10, 90_000));
  assert.deepEqual(await standby.copy(`rm -r main/*; ${files(1, 1, 1)}`), ["main shrunk"]);
});

test("a database that was made anew stays lost, although it is as large", async (standby) => {
  const init = `${LATER}; for f in PG_VERSION 1 2 3; do seq 5000 >main/$f; done`;
  await standby.copy(init);
  assert.deepEqual(await standby.copy("rm main/*"), ["main emptied"]);
  assert.deepEqual(await standby.copy(init), ["main emptied"]);
});

test("after a failover, writes do not reach the set-aside copy", async (standby) => {
  await standby.copy("seq 9000 >main/photo; ln other/large other/link; touch -d @1 other");
  await standby.copy("rm main/photo");
  await standby.failOver();
  await standby.sh(`echo new >${standby.name("other")}/large`);
  const { path, isPartial } = standby.aside("other")[0]!;
  await standby.sh(`cmp other/large ${path}/large; [ ${path}/large -ef ${path}/link ]`);
  assert.deepEqual([isPartial, Deno.statSync(path).mtime], [undefined, new Date(1_000)]);
  assert.equal(Deno.readTextFileSync(`${standby.name("other")}/link`), "new\n");
});

test("a move separates the set-aside copy too", async (standby) => {
  await standby.copy("seq 9000 >main/photo");
  await standby.copy("rm main/photo");
  const incoming = standby.directory("other").replace("/copies/", "/incoming/");
  await standby.sh(
    `mkdir -p ${incoming}; cp -al ${standby.directory("other")}/current ${incoming}/next`,
  );
  await adopt(standby.node, standby.name("other"), "incoming");
  await standby.sh(
    `echo new >${standby.name("other")}/large; cmp other/large ${
      standby.aside("other")[0]!.path
    }/large`,
  );
});

/** Lets the current and the set-aside copy share more bytes than are quick to copy. */
async function shareFilm(standby: Standby): Promise<void> {
  const film = `${standby.directory("main")}/current/film`;
  await standby.sh(`fallocate -l 1025M ${film}; ln ${film} ${standby.aside("main")[0]!.path}`);
}

test("a large last good copy gets its own files before any failover, and a small one does not", async (standby) => {
  const linkCounts = async (...files: string[]) => {
    await standby.node.received.earlySeparation.maybeRun(standby.own);
    return files.map((file) => Deno.statSync(`${standby.aside("main")[0]!.path}/${file}`).nlink);
  };
  await standby.copy("seq 9000 >main/photo; echo old >main/notes");
  await standby.copy("rm main/photo");
  assert.deepEqual(await linkCounts("notes"), [2]);
  await shareFilm(standby);
  assert.deepEqual(await linkCounts("notes", "film"), [1, 1]);
});

test("no write after a failover reaches a large last good copy", async (standby) => {
  await standby.copy(`seq 9000 >main/photo; echo old >main/notes; ${SQLITE}`);
  await standby.copy("rm main/photo");
  await shareFilm(standby);
  await standby.failOver();
  const live = standby.name("main");
  const { path, id } = standby.aside("main")[0]!;
  await standby.sh(`echo new >>${live}/notes; echo new >>${live}/app.db; : >${live}/film`);
  assert.equal(Deno.statSync(`${path}/film`).size, 1025 * 1024 ** 2);
  await standby.sh(`cmp main/notes ${path}/notes; cmp main/app.db ${path}/app.db`);
  assert.deepEqual(namesIn(path).sort(), ["app.db", "film", "notes", "photo"]);
  assert.ok(keptSource(standby.own, new Map([[live, id]])).origins.has(live));
});

test("nor does it reach the large copies from before a loss that has ended", async (standby) => {
  await standby.copy("seq 9000 >main/photo");
  await standby.copy("rm main/photo");
  assert.deepEqual(await standby.copy("seq 9000 >main/photo"), []);
  await shareFilm(standby);
  const later = new Date(standby.nowMs).toISOString();
  const second = newAside(standby.own, standby.name("main"), later, { kind: "copy" });
  const first = standby.aside("main")[0]!.path;
  await standby.sh(`cp -al ${first} ${second}`);
  await standby.failOver();
  await standby.sh(`: >${standby.name("main")}/film`);
  const { size, ino } = Deno.statSync(`${first}/film`);
  assert.deepEqual([size, ino], [1025 * 1024 ** 2, Deno.statSync(`${second}/film`).ino]);
});

test("the last good copy outlasts the limit of set-aside copies after a failover too", async (standby) => {
  const build = `${LATER}; rm -r other; mkdir other; seq 300000 >other/large`;
  await standby.copy("seq 9000 >main/photo");
  for (let i = 0; i < 2; i++) await standby.copy(build);
  await standby.copy("rm main/photo; echo >main/rest");
  await standby.failOver();
  const lastGood = standby.aside("main").at(-1)!;
  for (let i = 0; i < 5; i++) await standby.copy(build);
  assert.ok(exists(`${lastGood.path}/photo`));
});

test("a node vouches only for a copy that is there and untouched", async (standby) => {
  const current = `${standby.directory("main")}/current`;
  for (let i = 0; i < 3; i++) {
    await standby.copy("mkdir -p main/a; echo old >main/a/f; touch -d @1 main/a/f");
  }
  assert.equal(await standby.state(true), "intact");
  await standby.sh(`${LATER}; echo new >${current}/a/f; touch -d @1 ${current}/a/f`);
  assert.deepEqual([await standby.state(false), await standby.state(true)], ["intact", "changed"]);
  await standby.sh(`rm -r ${current}/a`);
  assert.equal(await standby.state(false), "gone");
  await standby.sh(`rm -r ${standby.directory("main")}`);
  assert.equal(await standby.state(false), "gone");
});
