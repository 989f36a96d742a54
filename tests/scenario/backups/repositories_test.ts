/** Disks in turn, new passwords and full repositories, with the real routes and the real leader. */
import assert from "node:assert/strict";
import { FleetError } from "@/src/base/errors.ts";
import { backups } from "@/src/features/backups/feature.ts";
import { clusterOf } from "@/src/model/view.ts";
import { SHOP, stackDataWorld } from "../volumes/stack_data_world.ts";

/** A cluster with the disk `a` at /usb. */
async function withDisks() {
  const world = await stackDataWorld();
  let inPlace = "";
  const plug = (disk: string) => inPlace = disk;
  for (const node of ["h1", "h2", "h3"]) {
    for (const call of ["backup-open", "backup-read", "backup-stacks"]) {
      world.before.set(
        `${node} ${call}`,
        () =>
          world.requests.get(call)!.access.password === `nodes of ${inPlace}`
            ? Promise.resolve()
            : Promise.reject(new FleetError("unauthorized", "wrong password")),
      );
    }
  }
  const choose = async (disk: string, url = "/usb") => {
    await world.clock.advance(1_000);
    const key = { id: plug(disk), password: `nodes of ${disk}`, repository: `id of ${disk}` };
    await world.backend.call("repository.set", {
      url,
      password: `secret of ${disk}`,
      env: { AWS_KEY: "k" },
      key,
    });
  };
  await choose("a");
  return {
    ...{ ...world, plug, choose },
    repository: () => clusterOf(world.store)!.BackupRepository!,
    doctor: () =>
      [...backups.problems!(world.store, world.clock.now())].map(({ Sentence }) => Sentence).join(
        "\n",
      ),
    /** Returns why the backup has failed. */
    async backUp(): Promise<string | undefined> {
      await world.ask(`${SHOP}/backup`, {});
      await world.clock.advance(1_000);
      assert.equal(world.job(), undefined);
      return world.state().LastBackup!.Problem;
    },
  };
}

Deno.test("backups and lists use the known disk that is in place, with its own password", async () => {
  using world = await withDisks();
  await world.backUp();
  assert.ok(!world.seen.includes("h2 backup-open"), "one disk needs no search");
  await world.choose("b");
  world.plug("a");
  assert.equal(await world.backUp(), undefined);
  assert.partialDeepStrictEqual(world.repository(), {
    ID: "id of a",
    StatePassword: "secret of a",
    Env: { AWS_KEY: "k" },
  });
  world.plug("b");
  await world.ask(`${SHOP}/backups`);
  assert.equal(world.repository().ID, "id of b");
  world.plug("unknown");
  assert.match((await world.backUp())!, /wrong password/);
  assert.doesNotMatch(
    JSON.stringify([
      await world.ask("/swarm"),
      await world.ask("/info"),
      await world.ask("/fleet/repository"),
    ]),
    /(secret|nodes) of/,
  );
});

Deno.test("disks take turns also if the shell has added a slash to one's folder", async () => {
  using world = await withDisks();
  await world.choose("b", "/usb/");
  world.plug("a");
  assert.equal(await world.backUp(), undefined);
});

Deno.test("backups are not up to date in another repository", async () => {
  using world = await withDisks();
  await world.backUp();
  await world.choose("a");
  assert.match(world.doctor(), /stacks are up to date/);
  await world.choose("b");
  assert.match(world.doctor(), /no backup since the repository was changed/);
  assert.doesNotMatch(world.doctor(), /up to date/);
  await world.backUp();
  assert.match(world.doctor(), /stacks are up to date/);
});

Deno.test("a backup fails if its data and its record are in different repositories", async () => {
  using world = await withDisks();
  world.before.set("h2 backup-save", () => world.choose("b"));
  assert.match((await world.backUp())!, /repository was changed meanwhile/);
});

Deno.test("a removed repository opens again without its password, which no node gets", async () => {
  using world = await withDisks();
  await world.backUp();
  await world.backend.call("repository.remove", {});
  assert.doesNotMatch(JSON.stringify(clusterOf(world.store)), /AWS_KEY/);
  assert.deepEqual(await world.ask("/fleet/repository", { URL: "/moved" }), {
    Created: false,
    Problems: [],
  });
  assert.equal(world.repository().StatePassword, "secret of a");
  assert.doesNotMatch(JSON.stringify([...world.requests]), /secret of/);
  assert.match(world.doctor(), /stacks are up to date/);
});

Deno.test("the way back to an earlier password keeps that password's keys", async () => {
  using world = await withDisks();
  const change = (from: string, to: string) =>
    world.backend.call("repository.password", {
      ...{ createdAt: world.repository().CreatedAt, password: `secret of ${to}` },
      ...{
        key: { id: to, password: `nodes of ${to}` },
        ownKey: `own ${to}`,
        oldKeys: [`own ${from}`],
      },
    });
  await change("a", "b");
  await change("b", "a");
  assert.deepEqual(world.repository().OldKeys, ["own b", "b"]);
  assert.deepEqual(world.repository().OldPasswords, ["secret of b"]);
  assert.match(world.doctor(), /old password works until/);
});

Deno.test("five years of monthly passwords keep the one that opens the first backups", async () => {
  using world = await withDisks();
  const first = world.repository().StatePassword;
  for (let month = 1; month <= 60; month++) {
    await world.backend.call("repository.password", {
      createdAt: world.repository().CreatedAt,
      password: `secret of month ${month}`,
      key: { id: `key ${month}`, password: `nodes of month ${month}` },
      ownKey: `own ${month}`,
      oldKeys: [],
    });
  }
  assert.equal(world.repository().OldPasswords?.at(-1), first);
});

Deno.test("a backup that finds the repository full makes room, and tries once more", async () => {
  using world = await withDisks();
  await world.ask("/fleet/repository/plan-backups", { Schedule: "@daily", Keep: { Last: 1 } });
  const full = new FleetError("invalid", "it is full", { facts: { isRepositoryFull: true } });
  world.before.set("h3 backup-read", () => Promise.reject(full));
  assert.equal(await world.backUp(), "h3: it is full");
  assert.equal(world.seen.filter((call) => call.endsWith("backup-tidy")).length, 2);
  assert.partialDeepStrictEqual(world.requests.get("backup-tidy"), {
    keep: { Last: 1 },
    prune: true,
    isFull: true,
  });
  for (const node of ["h2", "h3"]) {
    world.before.set(
      `${node} backup-tidy`,
      () => Promise.resolve(world.before.delete("h3 backup-read")),
    );
  }
  assert.equal(await world.backUp(), undefined);
});

Deno.test("a new folder is created on the manager of the command", async () => {
  using world = await stackDataWorld();
  world.write((tx) => {
    const node = tx.get("node", "node1")!;
    tx.create("node", {
      ...node,
      ID: "node0",
      Description: { ...node.Description, Hostname: "h0" },
    });
  });
  let creator: string | undefined;
  for (const node of ["h0", "h1", "h2", "h3"]) {
    world.before.set(`${node} backup-open`, () => {
      if (world.requests.get("backup-open")!.create) creator = node;
      return node === creator
        ? Promise.resolve()
        : Promise.reject(new FleetError("not-found", "none"));
    });
  }
  await world.ask("/fleet/repository", { URL: "/usb" });
  assert.equal(creator, "h1");
});
