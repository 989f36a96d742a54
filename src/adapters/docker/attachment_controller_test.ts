import assert from "node:assert/strict";
import { FakeEngine } from "@/tests/support/fake_engine.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { TemporaryError } from "../../core/task/controller.ts";
import { ATTACHMENT_LABEL } from "../../model/networks/network.ts";
import { AttachmentController } from "./attachment_controller.ts";
import { EngineError } from "./engine_error.ts";

const DAY_MS = 24 * 3600 * 1000;

/** A new controller for an attachment that was created a day ago, as after an agent's restart. */
function attachmentOn(engine: FakeEngine): AttachmentController {
  const CreatedAt = new Date(Date.now() - DAY_MS).toISOString();
  const task = makeTask("t1", { CreatedAt, Spec: { NetworkAttachmentSpec: {} } });
  return new AttachmentController(task, {
    engine,
    networks: () => Promise.resolve({ endpoints: [], dns: [] }),
  });
}

Deno.test("an engine that answers with an error does not end a container's attachment", async () => {
  const engine = new FakeEngine();
  const body = { Image: "busybox", Labels: { [`${ATTACHMENT_LABEL}t1`]: "" } };
  await engine.request("POST", "/containers/create?name=own", { body });
  engine.beforeAnswer = () => {
    throw new EngineError(500, "the engine is starting");
  };
  const attachment = attachmentOn(engine);
  await assert.rejects(attachment.wait(new AbortController().signal), TemporaryError);
  engine.beforeAnswer = () => {};
  await assert.rejects(attachment.wait(AbortSignal.timeout(100)), { name: "TimeoutError" });
});

Deno.test("an attachment waits for its container even if the clocks of node and manager differ", async () => {
  const attachment = attachmentOn(new FakeEngine());
  await assert.rejects(attachment.wait(AbortSignal.timeout(100)), { name: "TimeoutError" });
});
