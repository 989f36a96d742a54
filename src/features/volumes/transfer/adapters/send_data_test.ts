import assert from "node:assert/strict";
import {
  CHANGE_LIBRARY,
  describeTree,
  FILL_LIBRARY,
  mapLibrary,
  withFolder,
} from "@/tests/support/changing_trees.ts";
import { needing } from "@/tests/support/needs.ts";
import { silentLogger } from "@/src/base/log.ts";
import { Channel } from "./framed_channel.ts";
import { connectWithTicket, TransferListener } from "./transfer_listener.ts";
import { exists } from "../../disks/adapters/folders.ts";
import { Listings } from "../../freeze/adapters/unchanged_files.ts";
import { pullData } from "./pull_data.ts";
import { sendData } from "./send_data.ts";

const { test } = needing("mount rights", "rsync", "python3");
const { signal } = new AbortController();
const NAMES = ["a", "b"];

/** Sends the parts in `root` to `copy/NAME/next`. */
function transferIn(root: string) {
  const [listener, listings, address] = [
    new TransferListener(silentLogger),
    new Listings(),
    "127.0.0.1",
  ];
  const data = NAMES.map((name) => ({
    name,
    folder: `${root}/${name}`,
    createdAt: "",
    labels: {},
    isBound: true,
  }));
  let bases = ["", ""];
  const pass = async (kind: "live" | "copy" | "move", onBytes = () => {}) => {
    const isLive = kind === "live";
    const ticket = await listener.admit((connection) =>
      sendData(connection, {
        listener,
        listings,
        data,
        isLive,
        quietly: (work, open) => work(open),
      })
    );
    const channel = new Channel(await connectWithTicket(address, ticket));
    const landings = NAMES.map((name, i) => {
      const directory = `${root}/copy/${name}`;
      const olderCopy = exists(`${directory}/current`) ? `${directory}/current` : undefined;
      return { directory, olderCopy, base: bases[i]!, checkSpace: () => Promise.resolve() };
    });
    const pulling = {
      channel,
      address,
      isLast: !isLive,
      verifies: kind === "move",
      onBytes,
      signal,
    };
    const parts = await pullData(pulling, landings).finally(() => channel.close());
    if (isLive) bases = parts.map(({ listing }) => listing);
    return parts;
  };
  const copied = (tree = "next") =>
    describeTree(NAMES.map((name) => `${root}/copy/${name}/${tree}`));
  const assertExact = async () =>
    assert.deepEqual(await copied(), await describeTree(data.map(({ folder }) => folder)));
  return { pass, copied, assertExact, [Symbol.dispose]: () => listener.close() };
}

const KEEP = "for part in a b; do mv copy/$part/next copy/$part/current; done";

for (const isMany of [false, true]) {
  test(`a transfer of ${isMany ? "many" : "few"} files is exact, with links between parts, and leaves the older copy alone`, () =>
    withFolder(async (root, sh) => {
      await sh(`mkdir copy; mount -t tmpfs none copy; ${FILL_LIBRARY}
        ${isMany ? "ln a/still/[12]??? b" : "rm -r a/still"}`);
      using transfer = transferIn(root);
      await using mapper = mapLibrary(root);
      await transfer.pass("live");
      const [part] = await transfer.pass("copy");
      assert.equal(part!.facts.files, Number(await sh("find a ! -type d | wc -l")));
      await transfer.assertExact();
      const old = await transfer.copied();
      await sh(KEEP);
      await mapper.write("1st");
      await transfer.pass("live");
      await sh("rm a/less/2 b/db/idle; mkdir b/db/idle");
      await transfer.pass("live");
      await mapper.write("end");
      await sh(CHANGE_LIBRARY);
      assert.equal((await transfer.pass("move"))[0]!.doubts, isMany ? "changes" : "listed");
      await transfer.assertExact();
      assert.deepEqual(await transfer.copied("current"), old);
    }));
}

test("a move of many files fails if a program writes during its last pass", () =>
  withFolder(async (root, sh) => {
    await sh(`mkdir copy; mount -t tmpfs none copy; ${FILL_LIBRARY}`);
    using transfer = transferIn(root);
    await transfer.pass("live");
    await sh("echo new >a/same");
    const write = () => Deno.writeTextFileSync(`${root}/a/still/1`, "late");
    await assert.rejects(transfer.pass("move", write), /has changed while it was copied/);
    await transfer.pass("move");
    await transfer.assertExact();
  }));
