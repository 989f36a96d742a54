import assert from "node:assert/strict";
import { close, type Duplex, writeAll } from "@/src/base/duplex.ts";
import type { Logger } from "@/src/base/log.ts";
import { connectWithTicket, TransferListener } from "./transfer_listener.ts";
import { relay } from "./relay.ts";
import { receiveFolder, sendFolder } from "./rsync.ts";
import { needing } from "@/tests/support/needs.ts";

const withRsync = needing("rsync");

const quiet: Logger = { log: () => {}, with: () => quiet } as unknown as Logger;
const signal = new AbortController().signal;
const broken: Duplex = {
  read: () => Promise.reject(new Error("cut")),
  write: ({ length }) => Promise.resolve(length),
  closeWrite: () => Promise.resolve(),
  close: () => {},
};

withRsync.test("a folder is copied unchanged, a link to the outside stays a link, and a comparison finds differences", async () => {
  const root = await Deno.makeTempDir({ prefix: "rsync-" });
  const transfers = new TransferListener(quiet);
  const [from, to] = [`${root}/from`, `${root}/to`];
  const copy = async (more: { compare?: boolean; like?: string[] } = {}) => {
    const ticket = await transfers.admit((connection) => sendFolder(connection, from, signal));
    const connection = await connectWithTicket("127.0.0.1", ticket);
    let bytes = 0;
    const onBytes = (count: number) => bytes += count;
    await receiveFolder(connection, { folder: to, onBytes, signal, ...more });
    return bytes;
  };
  try {
    await Deno.mkdir(from);
    await Deno.writeTextFile(`${root}/secret`, "outside");
    await Deno.writeFile(`${from}/large`, new Uint8Array(3_000_000).fill(7));
    await Deno.symlink(`${root}/secret`, `${from}/link`);
    assert(await copy() > 3_000_000);
    assert.equal((await Deno.stat(`${to}/large`)).size, 3_000_000);
    assert.equal(await Deno.readLink(`${to}/link`), `${root}/secret`);
    await copy({ compare: true });
    // Overwrite the file with content of the same size, within the same second as the first write.
    // rsync would miss this change if it compared modification times in whole seconds.
    await Deno.writeFile(`${from}/large`, new Uint8Array(3_000_000).fill(8));
    await assert.rejects(copy({ compare: true }), /the copy differs from the data: .*large/);
    await copy();
    assert.equal((await Deno.readFile(`${to}/large`))[0], 8);
    assert(await copy() < 10_000, "only what changed is sent");
  } finally {
    transfers.close();
    await Deno.remove(root, { recursive: true });
  }
});

withRsync.test("a receiver gets no file outside the sender's folder, by a link or by a path", async () => {
  const root = await Deno.makeTempDir({ prefix: "rsync-" });
  const transfers = new TransferListener(quiet);
  /** Requests one file, following symlinks. Returns its text, or undefined if no file arrives. */
  const ask = async (path: string): Promise<string | undefined> => {
    const ticket = await transfers.admit((connection) =>
      sendFolder(connection, `${root}/from`, signal)
    );
    const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    const { port } = listener.addr;
    const child = new Deno.Command("rsync", {
      args: ["--copy-links", `rsync://127.0.0.1:${port}/data/${path}`, `${root}/got`],
      stderr: "null",
    }).spawn();
    const [rsync, sender] = [
      await listener.accept(),
      await connectWithTicket("127.0.0.1", ticket),
    ];
    const upwards = relay(rsync, (bytes) => writeAll(sender, bytes)).catch(() => {});
    await relay(sender, (bytes) => writeAll(rsync, bytes)).catch(() => {});
    close(rsync);
    await Promise.all([upwards, child.status]);
    close(sender);
    listener.close();
    const text = await Deno.readTextFile(`${root}/got`).catch(() => undefined);
    if (text !== undefined) await Deno.remove(`${root}/got`);
    return text;
  };
  try {
    await Deno.mkdir(`${root}/from`);
    await Deno.writeTextFile(`${root}/secret`, "outside");
    await Deno.writeTextFile(`${root}/from/file`, "inside");
    await Deno.symlink("file", `${root}/from/near`);
    await Deno.symlink("../secret", `${root}/from/far`);
    await Deno.symlink(`${root}/secret`, `${root}/from/absolute`);
    assert.equal(await ask("near"), "inside");
    for (const path of ["far", "absolute", "../secret", "near/../../secret"]) {
      assert.equal(await ask(path), undefined, path);
    }
  } finally {
    transfers.close();
    await Deno.remove(root, { recursive: true });
  }
});

withRsync.test("a sender ends when its connection fails", async () => {
  const folder = await Deno.makeTempDir({ prefix: "rsync-" });
  try {
    await assert.rejects(
      sendFolder(broken, folder, AbortSignal.timeout(20_000)),
      /the copy failed/,
    );
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

withRsync.test("a receiver reports a failed connection as a failed copy", async () => {
  const folder = await Deno.makeTempDir({ prefix: "rsync-" });
  try {
    await assert.rejects(
      receiveFolder(broken, { folder, onBytes: () => {}, signal }),
      /the copy failed/,
    );
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("data is only sent for a valid ticket, which works once", async () => {
  const transfers = new TransferListener(quiet);
  const served: string[] = [];
  const ticket = await transfers.admit(async (connection) => {
    served.push("once");
    await connection.closeWrite();
    connection.close();
  });
  const other = await transfers.admit(() => Promise.resolve());
  const answer = async (text: string) => {
    const connection = await connectWithTicket("127.0.0.1", { ...ticket, ticket: text });
    const read = await connection.read(new Uint8Array(1)).catch(() => null);
    connection.close();
    return read;
  };
  assert.equal(await answer("0".repeat(64)), null);
  assert.equal(await answer(ticket.ticket), null);
  assert.equal(await answer(ticket.ticket), null);
  assert.deepEqual(served, ["once"]);
  assert.notEqual(other.ticket, ticket.ticket);
  transfers.close();
  await assert.rejects(connectWithTicket("127.0.0.1", ticket), /open this port between the nodes/);
});
