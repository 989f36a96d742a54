/** Kept trees in `fleet volume ls`, `prune` and `restore`, with the real routes. */
import assert from "node:assert/strict";
import { runCli } from "@/cli/main.ts";
import { FakeAgent } from "@/cli/testing/fake_agent.ts";
import { FakeEnvironment } from "@/cli/testing/fake_environment.ts";
import { answerConnection } from "@/src/base/http/answer.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { ExchangeRequest } from "@/src/model/calls/exchange.ts";
import type { VolumePlace } from "@/src/model/data/volume.ts";
import { writeTar } from "@/src/base/tar_stream.ts";
import type { NodeTree } from "@/src/features/volumes/jobs/data_calls.model.ts";
import { api } from "../cluster_api.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";
import { moveOf } from "@/src/features/volumes/moves/move_job.model.ts";

const AT = "2026-11-19T08:00:00.000Z";
const LEFT_AT = "2026-11-20T08:00:00.000Z";
const HOME = { NodeID: "node1", Users: [{ Slot: "db.1", At: AT }] };
const idOf = (name: string) => `${name}@${AT}`;
const DB = idOf("db");
const NOTES = idOf("/srv/notes");
const PREVIOUS = idOf("web");
const GOOD = idOf("wiki");

/** One node with the volume `db`, the folder `/srv/notes`, and four kept trees. */
function world(notes: Partial<NodeTree> = { reason: "moved" }) {
  let Trees = [
    { name: "db", reason: "moved", until: "2026-11-26T08:00:00.000Z" },
    { name: "/srv/notes", reason: "replaced", ...notes },
    { name: "web", reason: "previous" },
    { name: "wiki", reason: "copy" },
  ].map((each) => ({ time: AT, bytes: 1024, ...each }));
  /** The calls that remove a volume or send an archive. */
  const calls: string[] = [];
  const answer = ({ pathname, searchParams }: URL) => {
    const texts = (key: string): string[] => JSON.parse(searchParams.get(key) ?? "[]");
    if (pathname === "/kept-trees") return { Trees };
    if (pathname === "/volume-remove") return void calls.push(`remove ${searchParams}`);
    if (pathname === "/volume-sizes") {
      return { Volumes: ["db", ...texts("names")].map((name) => ({ name, bytes: 2048 })) };
    }
    assert.equal(pathname, "/data-prune");
    Trees = Trees.filter(({ name }) => !texts("ids").includes(idOf(name)));
    return texts("ids");
  };
  /** What the node does after an archive's first file. */
  const download = { afterFile: () => {} };
  const archive = ({ searchParams }: URL) => {
    calls.push(`archive ${searchParams.get("name")} ${searchParams.get("isLeft")}`);
    const file = {
      path: "db/rows",
      type: "file",
      size: 1,
      mode: 0,
      uid: 0,
      gid: 0,
      mtime: 0,
    } as const;
    const body = writeTar((function* () {
      yield { ...file, body: [new Uint8Array(1)] };
      download.afterFile();
    })());
    return { status: 200, contentType: "application/octet-stream", body };
  };
  const exchange = ({ path }: ExchangeRequest) => {
    const url = new URL(path, "http://node");
    if (url.pathname === "/kept-archive") return Promise.resolve(answerConnection(archive(url)));
    return Promise.resolve(answerConnection(resultLines(() => Promise.resolve(answer(url)))));
  };
  const { app, store } = api({ backend: { exchange } });
  const write = (change: (tx: Transaction) => void) => {
    const tx = new Transaction(store, Date.now());
    change(tx);
    store.apply(store.index + 1, tx.changes());
  };
  write((tx) => {
    const node = tx.get("node", "node1")!;
    const Description = {
      Hostname: "h1",
      Levels: OWN_LEVELS,
      Volumes: {},
    };
    tx.update("node", { ...node, Status: { State: "ready" }, Description });
    for (const ID of ["db", "/srv/notes"]) tx.create("volume", { ID, Places: [HOME] });
  });
  const setPlace = (place: Partial<VolumePlace>) =>
    write((tx) =>
      tx.update("volume", { ...tx.get("volume", "db")!, Places: [{ ...HOME, ...place }] })
    );
  const headers = { "content-type": "application/json" };
  const send = (method: string, path: string, body?: unknown) =>
    app(
      new Request(`http://fleet${path}`, {
        method,
        headers,
        body: body ? JSON.stringify(body) : null,
      }),
    );
  /** With a `reply`, the command runs on a terminal. `reply` runs when the command asks. */
  const fleet = async (args: string[], reply?: (question: string) => string) => {
    await using agent = new FakeAgent(({ method, path, query, body }) =>
      send(method, `${path}?${new URLSearchParams(query)}`, body)
    );
    const env = new FakeEnvironment({ variables: { FLEET_HOST: agent.host }, isTTY: !!reply });
    const readLine = ({ prompt }: { prompt: string }) => Promise.resolve(reply!(prompt));
    Object.defineProperty(env, "stdin", { value: { ...env.stdin, readLine } });
    const code = await runCli(["volume", ...args], env);
    return { code, out: env.out.text, err: env.err.text, saved: Object.keys(env.written) };
  };
  /** The slot goes on with other data on the new node h2, as after a failover. */
  const leaveBehind = (name: string) =>
    write((tx) => {
      const node = tx.get("node", "node1")!;
      const Description = { ...node.Description, Hostname: "h2" };
      tx.create("node", { ...node, ID: "node2", Description });
      const newer = { NodeID: "node2", Users: [{ Slot: "db.1", At: LEFT_AT }] };
      tx.update("volume", { ...tx.get("volume", name)!, Places: [HOME, newer] });
    });
  const left = () => Trees.map(({ name }) => idOf(name));
  return { fleet, send, setPlace, write, store, left, leaveBehind, calls, download };
}

/** A request for these entries, none of which a person has named. */
const unnamed = (ids: readonly string[]) => ({ Trees: ids.map((ID) => ({ ID, NodeID: "node1" })) });

Deno.test("a prune lists what it deletes, before it asks and afterwards", async () => {
  const { fleet, left } = world();
  let asked = "";
  await fleet(["prune"], (question) => (asked = question, "n"));
  assert.deepEqual(asked.match(/\S+@\S+/g), [NOTES, DB]);
  assert.equal(left().length, 4);
  const { out } = await fleet(["prune", "/srv/notes"], () => "y");
  assert.equal(out, `Deleted ${NOTES} on h1 (1KiB)\n`);
  assert.match((await fleet(["prune", "db", "typo"])).err, /no old data of typo is kept/);
  assert.deepEqual(left(), [DB, PREVIOUS, GOOD]);
});

Deno.test("without a terminal and without --yes, a prune deletes nothing", async () => {
  const { fleet, left } = world();
  for (const args of [["prune"], ["prune", GOOD]]) {
    const { code, err } = await fleet(args);
    assert.notEqual(code, 0);
    assert.match(err, /add --yes to confirm/);
  }
  assert.equal(left().length, 4);
});

for (const kind of [{}, { isPartial: true }]) {
  Deno.test(`replaced data with ${JSON.stringify(kind)} is marked, and goes only by its id`, async () => {
    const { fleet, send, left } = world(kind);
    assert.match((await fleet(["ls"])).out, /^.srv.notes@.* writes that exist nowhere else$/m);
    const { err } = await fleet(["prune", "-y", "/srv/notes"]);
    assert.ok(err.includes(`nowhere else; to delete it: fleet volume prune ${NOTES}\n`), err);
    await fleet(["prune", "-y"]);
    await send("POST", "/fleet/volumes/prune-listed", unnamed(left()));
    assert.deepEqual(left(), [NOTES, PREVIOUS, GOOD]);
    assert.equal((await fleet(["prune", "-y", NOTES])).code, 0);
    assert.deepEqual(left(), [PREVIOUS, GOOD]);
  });
}

Deno.test("an id that two nodes have deletes such data only on the node that a person names", async () => {
  const { fleet, write, left } = world({});
  write((tx) => {
    const node = tx.get("node", "node1")!;
    tx.create("node", {
      ...node,
      ID: "node2",
      Description: { ...node.Description, Hostname: "h2" },
    });
  });
  assert.match((await fleet(["prune", "-y", NOTES])).err, /is on h1, h2: name one with --node/);
  assert.match((await fleet(["prune", "-y", "/srv/notes"])).err, /volume prune --node h2 \/srv/);
  assert(left().includes(NOTES));
  const { out } = await fleet(["prune", "-y", "--node", "h2", NOTES]);
  assert.equal(out, `Deleted ${NOTES} on h2 (1KiB)\n`);
});

Deno.test("data that its service has left behind is listed once, and pruned only by its id", async () => {
  const { fleet, send, leaveBehind, calls, store } = world();
  leaveBehind("db");
  const id = `db@${LEFT_AT}`;
  const { out } = await fleet(["ls"]);
  const marked = out.match(/^.* left behind.*; may have writes.*$/gm);
  assert.deepEqual(marked?.map((line) => line.split(/ +/, 3)), [[id, "h1", "2KiB"]]);
  assert.deepEqual(out.match(/^db +h\d/gm)?.map((line) => line.slice(-2)), ["h2"]);

  assert.ok(
    (await fleet(["prune", "-y"])).err.includes(`to delete it: fleet volume prune ${id}\n`),
  );
  await send("POST", "/fleet/volumes/prune-listed", unnamed([id]));
  assert.deepEqual(calls, []);
  assert.equal((await fleet(["prune", "-y", id])).out, `Deleted ${id} on h1 (2KiB)\n`);
  assert.deepEqual(calls, ["remove name=db"]);
  assert.deepEqual(store.get("volume", "db")!.Places.map(({ NodeID }) => NodeID), ["node2"]);
});

Deno.test("the schedules of a volume outlast the prune of the data that a reset has left", async () => {
  const { fleet, write, store } = world();
  const CopyPlan = { Count: 2, EveryMs: 60_000, TakeOverMs: 0 };
  const Places = [{ NodeID: "node1", UsedAt: LEFT_AT, Dismissed: true }];
  write((tx) => tx.update("volume", { ...tx.get("volume", "db")!, Places, CopyPlan }));
  assert.equal((await fleet(["prune", "-y", `db@${LEFT_AT}`])).code, 0);
  assert.deepEqual(store.get("volume", "db")?.Places, []);
  assert.deepEqual(store.get("volume", "db")?.CopyPlan, CopyPlan);
});

Deno.test("a prune spares left-behind data that tasks use again when it is confirmed", async () => {
  const { fleet, leaveBehind, setPlace, calls } = world();
  leaveBehind("db");
  const { code } = await fleet(["prune", `db@${LEFT_AT}`], () => (setPlace({}), "y"));
  assert.deepEqual([code, calls], [1, []]);
});

Deno.test("no prune deletes a folder that was left behind", async () => {
  const { fleet, send, leaveBehind, calls } = world();
  leaveBehind("/srv/notes");
  const ID = `/srv/notes@${LEFT_AT}`;
  assert.match((await fleet(["prune", "-y", ID])).err, /delete \/srv\/notes on h1 yourself/);
  await send("POST", "/fleet/volumes/prune-listed", {
    Trees: [{ ID, NodeID: "node1", Named: true }],
  });
  assert.deepEqual(calls, []);
});

Deno.test("the advice to delete a left-behind folder says what that can lose", async () => {
  const { fleet, leaveBehind, write, store } = world();
  leaveBehind("/srv/notes");
  const advice = async () =>
    (await fleet(["prune", "-y"])).err.split("\n").find((line) => line.endsWith("yourself"))!;
  assert.match(await advice(), /may have writes that exist nowhere else/);
  const volume = store.get("volume", "/srv/notes")!;
  const Places = [HOME, { ...volume.Places[1]!, GoneAt: LEFT_AT }];
  write((tx) => tx.update("volume", { ...volume, Places }));
  assert.match(await advice(), /may be the only copy/);
});

Deno.test("left-behind data comes back by a move to the node of its tasks", async () => {
  const { fleet, leaveBehind, store } = world();
  leaveBehind("db");
  const { code, err } = await fleet(["restore", "--dry-run", `db@${LEFT_AT}`]);
  assert.match(err, /^The data that was left behind in db moves from h1 to h2,/);
  assert.match((await fleet(["restore", `db@${LEFT_AT}`])).err, /add --yes to confirm/);
  assert.deepEqual([code, moveOf(store, "db")], [0, undefined]);
});

Deno.test("left-behind data does not come back under older images than have written it", async () => {
  const { fleet, leaveBehind, write } = world();
  leaveBehind("db");
  const ran = (Number: number, Image: string, Time: string) =>
    write((tx) =>
      tx.create("version", {
        ID: `shop.${Number}`,
        Stack: "shop",
        Number,
        Time,
        Parts: { Services: [{ Name: "db", Image, Platforms: [] }], Files: [] },
        Author: "ann",
        File: "",
        Warnings: [],
        Output: "",
      } as never)
    );
  write((tx) => {
    const volume = tx.get("volume", "db")!;
    const home = { ...HOME, Users: [{ ...HOME.Users[0]!, Stack: "shop" }] };
    tx.update("volume", { ...volume, Places: [home, volume.Places[1]!] });
  });
  const plan = () => fleet(["restore", "--dry-run", `db@${LEFT_AT}`]);
  ran(1, "db:1", "2026-11-01T00:00:00.000Z");
  ran(2, "db:2", AT);
  ran(3, "db:3", "2026-11-21T00:00:00.000Z");
  assert.equal((await plan()).code, 0);
  ran(4, "db:1", "2026-11-22T00:00:00.000Z");
  const { code, err } = await plan();
  assert.equal(code, 1);
  assert.match(err, /version 2 of shop has written .* fleet stack rollback --to 2 shop first/);
});

Deno.test("a failed --to names the node's reason", async () => {
  const { fleet, download } = world();
  download.afterFile = () => assert.fail("größe cannot be read: check its disk");
  const { code, err } = await fleet(["restore", "--to", "/out", DB]);
  assert.equal(err, `error: nothing of ${DB} is saved; größe cannot be read: check its disk\n`);
  assert.equal(code, 1);
});

Deno.test("--to saves one node's tree, and checks all ids first", async () => {
  const { fleet, leaveBehind, calls } = world();
  leaveBehind("db");
  const save = (...args: string[]) => fleet(["restore", "--to", "/out", ...args]);
  const id = `db@${LEFT_AT}`;
  assert.match((await save("db")).err, /--to takes only NAME@TIME/);
  assert.match((await save(id, idOf("typo"))).err, /no ready node has typo@/);
  assert.match((await save(DB)).err, /is on h1, h2: name one with --node/);
  assert.match((await save("--node", "h1", DB, id)).err, /\/out\/db can take only one of these/);
  assert.equal((await save("--dry-run", id)).out, `Would save ${id} of h1 as /out/db\n`);
  assert.deepEqual(calls, []);

  const { out, saved } = await save(id);
  assert.deepEqual([out, saved], [`Saved ${id} of h1 as /out/db: 1 file\n`, ["/out/db/rows"]]);
  await save("--node", "h2", DB);
  assert.deepEqual(calls, ["archive db true", "archive db false"]);
});

Deno.test("a size is shown with its shared part, and never guessed", async () => {
  const shared = world({ reason: "previous", bytes: 4096, sharedBytes: 3072 });
  assert.match((await shared.fleet(["ls"])).out, /notes@.* 4KiB .*; shares 3KiB with newer copies/);
  assert.match((await shared.fleet(["prune", "-y", NOTES])).out, /\(4KiB, frees 1KiB\)/);
  const unmeasured = world({ bytes: undefined as never });
  assert.match((await unmeasured.fleet(["ls"])).out, /notes@\S+ +h1 +\? /);
});

Deno.test("earlier copies are only deleted by their id", async () => {
  const { fleet, send, left } = world();
  assert.match((await fleet(["prune", "-y", "web", "wiki"])).err, /wiki@.* may be the only copy/);
  const { Problems } = await (await send("POST", "/fleet/volumes/prune-listed", unnamed(left())))
    .json();
  assert.deepEqual([Problems, left()], [[], [PREVIOUS, GOOD]]);
  assert.equal((await fleet(["prune", "-y", PREVIOUS, GOOD])).code, 0);
  assert.deepEqual(left(), []);
});

for (const loss of [{ GoneAt: AT }, { AnewAt: AT }, { NodeID: "removed" }]) {
  Deno.test(`old data outlasts a prune if the service's data has ${JSON.stringify(loss)}`, async () => {
    const { fleet, send, setPlace, left } = world();
    const late = await fleet(["prune", "db"], () => (setPlace(loss), "y"));
    assert.deepEqual([late.code, late.out], [1, ""]);
    assert.match((await fleet(["prune", "--yes"])).err, /db@.* may be the only copy/);
    await send("POST", "/fleet/volumes/prune-listed", unnamed(left()));
    assert(left().includes(DB));
    await fleet(["prune", "-y", DB]);
    assert(!left().includes(DB));
  });
}

Deno.test("the prune of a last good copy ends its problem after a failover", async () => {
  const { fleet, write, store } = world();
  const Lost = { Kind: "emptied", GoodAt: AT, NodeID: "node1" } as const;
  write((tx) => tx.create("volume", { ID: "wiki", Places: [{ ...HOME, Lost }] }));
  await fleet(["prune", "-y", GOOD]);
  assert.deepEqual(store.get("volume", "wiki")!.Places, [HOME]);
});

Deno.test("a prune leaves the data that a move may need", async () => {
  const { fleet, write, left } = world();
  const Move = { ID: "m", From: "node2", To: "node1", Phase: "switch", StartedAt: AT } as const;
  write((tx) => tx.update("volume", { ...tx.get("volume", "db")!, Move }));
  assert.match((await fleet(["prune", DB])).err, /stays, because a move runs/);
  assert(left().includes(DB));
});

Deno.test("the list has the sizes of folders, missing data, and the end of old data", async () => {
  const { fleet, setPlace } = world();
  setPlace({ GoneAt: AT });
  const { out } = await fleet(["ls"]);
  assert.match(out, /^\/srv\/notes +h1 +2KiB/m);
  assert.match(out, /^db +h1 +- +the data is missing on the node/m);
  assert.match(out, /^db@.* set aside by a move, until 2026-11-26 08:00 UTC/m);
});
