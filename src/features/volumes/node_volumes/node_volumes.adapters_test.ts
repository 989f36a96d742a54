import assert from "node:assert/strict";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { EngineError } from "@/src/adapters/docker/engine_error.ts";
import type { Logger } from "@/src/base/log.ts";
import { NodeVolumes } from "./node_volumes.adapters.ts";
import { needing } from "@/tests/support/needs.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { keepCopies } from "../copies/adapters/rotate_copies.ts";
import { KeptTrees } from "../kept/adapters/kept_trees.ts";
import { readMounts } from "../disks/adapters/mounts.ts";
import { writeNote } from "../disks/adapters/own_folder.ts";
import { beginMove, type FetchAll } from "../receive/adapters/receive_requests.ts";
import { checkSpace } from "../receive/adapters/space.ts";
import { treeSource } from "../replace/adapters/tree_source.ts";
import { adopt, keptOn, prune } from "@/tests/support/received_data.ts";
import { PatchPair } from "@/tests/support/patch_pair.ts";
import { dirname } from "node:path";
import { startInnerHelper } from "@/tests/support/inner_helper.ts";

const withMounts = needing("mount rights", "rsync");
const withRsync = needing("rsync");

const never = () => new AbortController().signal;
const quiet: Logger = { log: () => {}, with: () => quiet } as unknown as Logger;

/**
 * Calls `run` with a node that has a fake engine. The engine's volumes are in `root`, and its only
 * container uses the volumes in `users`.
 */
async function withNode(
  run: (
    node: NodeVolumes,
    root: string,
    engine: { users: string[]; lists: string[] },
  ) => Promise<void>,
): Promise<void> {
  const root = await Deno.makeTempDir({ prefix: "node-volumes-" });
  const state = { users: [] as string[], lists: [] as string[] };
  const describe = (Name: string) => ({
    Name,
    Driver: "local",
    Mountpoint: `${root}/volumes/${Name}/_data`,
  });
  const engine = {
    socket: "",
    version: () => Promise.resolve("1.41"),
    async request(method: string, path: string, { body }: { body?: { Name: string } } = {}) {
      const [, name = ""] = /^\/volumes\/([^?]+)/.exec(path) ?? [];
      if (path === "/info") return Response.json({ DockerRootDir: root });
      if (path.startsWith("/containers/json")) {
        state.lists.push(decodeURIComponent(path));
        return Response.json([{
          Id: "c1",
          Names: ["/mine"],
          Mounts: state.users.map((Name) => ({ Type: "volume", Name })),
        }]);
      }
      if (path === "/volumes/create") {
        await Deno.mkdir(describe(body!.Name).Mountpoint, { recursive: true });
        return Response.json(describe(body!.Name));
      }
      if (path.startsWith("/volumes?")) {
        const names = [...Deno.readDirSync(`${root}/volumes`)].map((entry) => entry.name);
        return Response.json({ Volumes: names.map(describe) });
      }
      if (method === "DELETE") throw new EngineError(409, "volume is in use");
      if (!await Deno.stat(`${root}/volumes/${name}`).then(() => true, () => false)) {
        throw new EngineError(404, "no such volume");
      }
      return Response.json(describe(name));
    },
  } as unknown as EngineApi;
  const node = new NodeVolumes(engine, root, quiet, startInnerHelper);
  try {
    await Deno.mkdir(`${root}/volumes`);
    await run(node, root, state);
  } finally {
    node.close();
    await Deno.remove(root, { recursive: true });
  }
}

const namesIn = (folder: string) => [...Deno.readDirSync(folder)].map(({ name }) => name);

const fill = async (folder: string, text: string) => {
  await Deno.mkdir(folder, { recursive: true });
  await Deno.writeTextFile(`${folder}/file`, text);
};

/** Sends the volume `data` in one last pass. */
async function send(
  source: NodeVolumes,
  target: NodeVolumes,
  store: FetchAll["store"],
  part: Omit<FetchAll["parts"][number], "name">,
): Promise<void> {
  const own = await target.engine.ownFolder(never());
  const nodes = { source, target };
  await using pair = new PatchPair({ source: "", target: dirname(own), nodes });
  const quiet = store === "copies" ? "freeze" : "unused";
  await pair.patch(["data"], quiet, {}, { parts: [{ name: "data", ...part }] });
}

/** Restores the volume `data` from a tree with this text. `before` runs ahead of each fetch. */
async function restore(
  node: NodeVolumes,
  text: string,
  before: (signal: AbortSignal) => Promise<void> = () => Promise.resolve(),
): Promise<void> {
  const from = `${await node.engine.rootFolder(never())}/saved-${text}`;
  await fill(from, text);
  const origins = new Map([["data", { from }]]);
  const tree = treeSource({ origins, isMovable: false, lacks: () => new Error("no data") });
  const write: typeof tree.write = async (paths, root, signal) => {
    await before(signal);
    await tree.write(paths, root, signal);
  };
  const job = { at: new Date().toISOString(), names: ["data"], source: () => ({ ...tree, write }) };
  await node.received.restore("replace", job, never());
}

Deno.test("received data replaces a volume's data as a whole, and the old data is set aside", async () => {
  await withNode(async (node, root, engine) => {
    await fill(`${root}/volumes/data/_data`, "old");
    await fill(`${root}/fleet-volumes/incoming/data/next`, "new");
    engine.users = ["data"];
    await assert.rejects(
      adopt(node, "data", "incoming"),
      /a container uses volume data/,
    );
    engine.users = [];
    await adopt(node, "data", "incoming");
    assert.equal(await Deno.readTextFile(`${root}/volumes/data/_data/file`), "new");
    const [aside] = await keptOn(node);
    assert.match(aside!.id, /^data@20/);
    assert.equal(
      await Deno.readTextFile(`${root}/fleet-volumes/aside/${aside!.id}/data/file`),
      "old",
    );
    // A leader that missed the result sends the request again.
    await adopt(node, "data", "incoming");
    assert.equal((await keptOn(node)).length, 1);
    assert.deepEqual(await prune(node), []);
    await prune(node, [aside!.id]);
    assert.deepEqual(await keptOn(node), []);
  });
});

Deno.test("a new copy replaces the one before, and can become the volume's data", async () => {
  await withNode(async (node, root) => {
    const directory = `${root}/fleet-volumes/copies/data`;
    await fill(`${directory}/current`, "first");
    await fill(`${directory}/next`, "second");
    await keepCopies(`${root}/fleet-volumes`, [{
      name: "data",
      directory,
      facts: { at: new Date().toISOString() },
    }]);
    assert.equal(await Deno.readTextFile(`${directory}/current/file`), "second");
    await adopt(node, "data", "copies");
    assert.equal(await Deno.readTextFile(`${root}/volumes/data/_data/file`), "second");
    // Calling `adopt` again succeeds, but adopting data that never arrived fails.
    await adopt(node, "data", "copies");
    await assert.rejects(
      adopt(node, "other", "copies"),
      /has received no data/,
    );
  });
});

Deno.test("a volume that is larger than the free space is refused before any data is sent", async () => {
  await withNode(async (_, root) => {
    const fetched = checkSpace("data", { own: root, folder: root, bytes: 1e16 });
    await assert.rejects(fetched, /volume data needs 10000000\.\d GB, and its disk has .* free/);
  });
});

Deno.test("a container that belongs to no service is named before any task is stopped", async () => {
  await withNode(async (node, root, engine) => {
    await fill(`${root}/volumes/data/_data`, "x");
    engine.users = ["data"];
    await assert.rejects(
      node.refuseStrangers("data", never()),
      /container mine, which belongs to no service, uses volume data: stop it first/,
    );
  });
});

Deno.test("a node lists volumes with data or users, and a removed volume no longer has data", async () => {
  await withNode(async (node, root, engine) => {
    await fill(`${root}/volumes/full/_data`, "x");
    for (const name of ["empty", "used"]) {
      await Deno.mkdir(`${root}/volumes/${name}/_data`, { recursive: true });
    }
    engine.users = ["used"];
    assert.deepEqual(await node.withData(never()), ["full", "used"]);
    await assert.rejects(node.remove("used", never()), /a container uses volume used/);
    // The fake engine refuses to remove the volume, as if an ended container still referred to it.
    await node.remove("full", never());
    assert.deepEqual(await node.withData(never()), ["used"]);
  });
});

Deno.test("a list of the volumes with data asks only for the users of empty volumes", async () => {
  await withNode(async (node, root, engine) => {
    await fill(`${root}/volumes/full/_data`, "x");
    await node.withData(never());
    assert.deepEqual(engine.lists, []);
    await Deno.mkdir(`${root}/volumes/empty/_data`, { recursive: true });
    await node.withData(never());
    assert.deepEqual(engine.lists, ['/containers/json?all=false&filters={"volume":["empty"]}']);
  });
});

Deno.test("a failed restore leaves nothing on the disk, and the data as it was", async () => {
  await withNode(async (node, root) => {
    await restore(node, "first");
    await assert.rejects(restore(node, "second", () => Promise.reject(new Error("cut"))), /cut/);
    assert.deepEqual(namesIn(`${root}/fleet-volumes/replacing`), []);
    assert.equal(await Deno.readTextFile(`${root}/volumes/data/_data/file`), "first");
  });
});

Deno.test("what a killed agent was receiving is listed, and can be removed", async () => {
  await withNode(async (node, root) => {
    const own = `${root}/fleet-volumes`;
    await fill(`${own}/incoming/restored/restored-1/_data`, "half");
    await fill(`${own}/incoming/moved/next`, "half");
    await fill(`${own}/copies/copied/next`, "half");
    await fill(`${own}/copies/whole/current`, "a copy");
    await fill(`${own}/copies/whole/next`, "half of the next copy");
    await Deno.writeTextFile(`${own}/incoming/done.adopted`, "");
    assert.deepEqual((await keptOn(node)).map(({ id }) => id), [
      "copied@unfinished",
      "moved@unfinished",
      "restored@unfinished",
    ]);
    await prune(node);
    assert.deepEqual(await keptOn(node), []);
    assert.equal(await Deno.readTextFile(`${own}/copies/whole/current/file`), "a copy");
  });
});

Deno.test("a new leader's request ends the one of the lost leader, and continues its work", async () => {
  await withNode(async (node, root) => {
    const begun = Promise.withResolvers<void>();
    const old = restore(node, "old", async (signal) => {
      const stopped = Promise.withResolvers<never>();
      signal.addEventListener("abort", () => stopped.reject(signal.reason), { once: true });
      begun.resolve();
      await stopped.promise;
    });
    old.catch(() => {});
    await begun.promise;
    await restore(node, "new");
    await assert.rejects(old, /another request continues this work/);
    assert.equal(await Deno.readTextFile(`${root}/volumes/data/_data/file`), "new");
  });
});

Deno.test("a node lists its volumes in time, also if their sizes take long to measure", async () => {
  await withNode(async (node, root) => {
    await fill(`${root}/volumes/data/_data`, "x");
    await fill(`${root}/fleet-volumes/aside/data@2026/data`, "x");
    await node.start();
    const { timeout } = AbortSignal;
    const limits: number[] = [];
    AbortSignal.timeout = (ms) => {
      limits.push(ms);
      return AbortSignal.abort();
    };
    try {
      const [volume] = await node.sizes(never());
      assert.deepEqual([volume?.name, volume?.bytes], ["data", undefined]);
      const { Trees } = await new KeptTrees(node).list({ measure: "size" }, never());
      assert.deepEqual(Trees, [{ name: "data", time: "2026", reason: "replaced" }]);
    } finally {
      AbortSignal.timeout = timeout;
    }
    // `GET /fleet/volumes` waits only 15 s for a node, so measuring must end before that.
    assert.ok(limits.length === 2 && limits.every((ms) => ms <= 10_000), limits.join());
  });
});

/** The contents of all files that were set aside, sorted. */
const textsAside = (root: string) => {
  const aside = `${root}/fleet-volumes/aside`;
  return namesIn(aside).map((id) => Deno.readTextFileSync(`${aside}/${id}/data/file`)).sort();
};

Deno.test("a restore keeps the copy on its node, which may be the newest data of a lost node", async () => {
  await withNode(async (node, root) => {
    await fill(`${root}/volumes/data/_data`, "empty start");
    await fill(`${root}/fleet-volumes/copies/data/current`, "five minutes old");
    await restore(node, "last night");
    assert.equal(await Deno.readTextFile(`${root}/volumes/data/_data/file`), "last night");
    assert.deepEqual(textsAside(root), ["empty start", "five minutes old"]);
  });
});

withRsync.test("a move keeps the copy of other data on its target, and uses up one of the same data", async () => {
  await withNode((source, from) =>
    withNode(async (target, to) => {
      await fill(`${from}/volumes/data/_data`, "moved");
      const move = async (continues: boolean) => {
        await fill(`${to}/fleet-volumes/copies/data/current`, continues ? "older" : "other");
        await send(source, target, "incoming", { continues });
        await adopt(target, "data", "incoming");
      };
      await move(false);
      assert.deepEqual(textsAside(to), ["other"]);
      await move(true);
      assert.deepEqual(textsAside(to), ["moved", "other"]);
    })
  );
});

withRsync.test("a copy of another replica's data is only set aside if it may be the last one", async () => {
  await withNode((source, from) =>
    withNode(async (target, to) => {
      await fill(`${from}/volumes/data/_data`, "second replica");
      for (const isSpare of [true, false]) {
        await fill(`${to}/fleet-volumes/copies/data/current`, isSpare ? "spare" : "last");
        await send(source, target, "copies", { continues: false, isSpare });
      }
      assert.deepEqual(textsAside(to), ["last"]);
    })
  );
});

withMounts.test("data that fills its new node's disk is removed there, and the move ends at once", async () => {
  await withNode((source, from) =>
    withNode(async (target, to) => {
      const small = `${to}/volumes`;
      const mount = ["-t", "tmpfs", "-o", "size=8m", "small", small];
      assert.ok((await new Deno.Command("mount", { args: mount }).output()).success);
      try {
        await fill(`${from}/volumes/data/_data`, "x".repeat(20_000_000));
        const fetching = send(source, target, "incoming", { continues: false });
        await assert.rejects(fetching, { kind: "invalid", message: /make room on it$/ });
        assert.deepEqual(namesIn(`${small}/${namesIn(small)}`), ["lag"]);
      } finally {
        await new Deno.Command("umount", { args: [small] }).output();
      }
    })
  );
});

Deno.test("a volume's name cannot be mistaken for a note about another volume", async () => {
  await withNode(async (node, root) => {
    const names = ["data.adopted", "data", "data.separate"];
    await fill(`${root}/fleet-volumes/incoming/data.adopted/next`, "data.adopted");
    await assert.rejects(
      adopt(node, "data", "incoming"),
      /has received no data/,
    );
    for (const name of names.slice(1)) {
      await fill(`${root}/fleet-volumes/incoming/${name}/next`, name);
    }
    for (const name of [names[1]!, names[0]!, names[2]!]) {
      await adopt(node, name, "incoming");
      assert.equal(await Deno.readTextFile(`${root}/volumes/${name}/_data/file`), name);
    }
  });
});

Deno.test("a move whose receipt has a dot and no time can be confirmed again", async () => {
  await withNode(async (node, root) => {
    await Deno.mkdir(`${root}/fleet-volumes/incoming`, { recursive: true });
    await Deno.writeTextFile(`${root}/fleet-volumes/incoming/data.adopted`, "");
    await adopt(node, "data", "incoming");
    assert.ok(!namesIn(`${root}/fleet-volumes/incoming`).includes("data.adopted"));
  });
});

Deno.test("at its start, a node takes up the trees and markers of a job that was cut off", () =>
  withNode(async (node, root) => {
    const own = `${root}/fleet-volumes`;
    await fill(`${own}/copies/copied/old`, "the copy");
    await fill(`${own}/copies/copied/before`, "half");
    await fill(`${own}/incoming/moved/next`, "moved again");
    await Deno.writeTextFile(`${own}/incoming/moved.adopted`, "");
    await node.start();
    assert.deepEqual(namesIn(`${own}/copies/copied`), ["current"]);
    await adopt(node, "copied", "copies");
    await adopt(node, "moved", "incoming");
    assert.equal(await Deno.readTextFile(`${root}/volumes/copied/_data/file`), "the copy");
    assert.equal(await Deno.readTextFile(`${root}/volumes/moved/_data/file`), "moved again");
  }));

Deno.test("a volume that cannot be examined does not count as empty", () =>
  withNode(async (node, root) => {
    await Deno.symlink("data", `${root}/volumes/data`);
    assert.deepEqual(await node.withData(never()), ["data"]);
  }));

Deno.test("only the node's own look searches a folder for a database", () =>
  withNode(async (node, root) => {
    const folders = [`${root}/app/data`, `${root}/app/dist`];
    for (const folder of folders) await fill(folder, "files");
    await Deno.writeTextFile(`${folders[0]}/PG_VERSION`, "17");
    const search = async (only: boolean) =>
      (await node.data.describe(folders, never(), only)).map(({ traits }) => traits!.IsDatabase);
    assert.deepEqual(await search(true), [true, false]);
    assert.deepEqual(await search(false), [undefined, undefined]);
  }));

withMounts.test("data that cannot be deleted is not reported as deleted", (t) =>
  withNode(async (node, root) => {
    const failsOn = (folder: string, act: () => Promise<unknown>) =>
      t.step(folder, async () => {
        await fill(`${root}/${folder}`, "stays");
        await must(["mount", "-o", "bind,ro", `${root}/${folder}`, `${root}/${folder}`]);
        try {
          await assert.rejects(act, /not be deleted.*Read-only/);
        } finally {
          // The folder may have been renamed.
          await must(["umount", readMounts().find(({ path }) => path.startsWith(root))!.path]);
        }
      });
    await failsOn("volumes/data/_data", () => node.remove("data", never()));
    await failsOn("fleet-volumes/incoming/data/next", () => prune(node));
    await failsOn("move/next", () => beginMove(`${root}/move`, false));
  }));

Deno.test("an interrupted swap waits for new data that is unreadable or on an absent disk", () =>
  withNode(async (node, root) => {
    const [path, staged] = [`${root}/data`, `${root}/disk/new`];
    const receipt = { path: `${root}/receipt`, value: "" };
    writeNote(`${root}/fleet-volumes/swaps/a`, { path, staged, parked: `${root}/old`, receipt });
    await node.received.finishInterruptedRenames(never());
    await fill(path, "old");
    await Deno.symlink("disk", `${root}/disk`);
    await node.received.finishInterruptedRenames(never());
    assert(!namesIn(root).includes("receipt"));
    await Deno.remove(`${root}/disk`);
    await fill(staged, "new");
    await node.received.finishInterruptedRenames(never());
    assert.equal(await Deno.readTextFile(`${path}/file`), "new");
  }));

Deno.test("a stopped engine does not count as a failure to delete old data", async () => {
  const engine = { request: () => Promise.reject(new Error("refused")) } as unknown as EngineApi;
  await assert.doesNotReject(
    new NodeVolumes(engine, "/nowhere", quiet, startInnerHelper).expire(0, never()),
  );
});
