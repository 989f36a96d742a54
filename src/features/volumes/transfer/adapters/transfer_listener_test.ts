import assert from "node:assert/strict";
import { silentLogger } from "@/src/base/log.ts";
import { connectWithTicket, TransferListener } from "./transfer_listener.ts";

Deno.test("data is only sent for a valid ticket, which works once", async () => {
  const transfers = new TransferListener(silentLogger);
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
