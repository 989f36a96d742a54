import assert from "node:assert/strict";
import { isShuttingDown } from "./machine_state.ts";

/** A systemctl with these outputs, which fails after the last. */
const answering = (...outputs: (string | undefined)[]) => () => Promise.resolve(outputs.shift());

Deno.test("only an answer of systemd rules a shutdown out", async () => {
  assert.equal(await isShuttingDown(answering("SystemState=degraded\n")), false);
  assert.equal(await isShuttingDown(answering(undefined, "SystemState=running\n")), false);
  assert.equal(await isShuttingDown(answering(undefined, "SystemState=stopping\n")), true);
  assert.equal(await isShuttingDown(answering()), true);
  assert.equal(await isShuttingDown(undefined), false);
});
