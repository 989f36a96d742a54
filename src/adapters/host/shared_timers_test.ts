import assert from "node:assert/strict";
import { SharedTimers } from "./shared_timers.ts";

Deno.test("timers that are due together fire in one turn of the event loop, and never early", async () => {
  const timers = new SharedTimers();
  const order: string[] = [];
  const dueAt = Math.ceil(performance.now() / 10) * 10 + 23;
  const done = Promise.withResolvers<number>();
  timers.after(dueAt - performance.now(), () => {
    order.push("first");
    queueMicrotask(() => order.push("end of the turn"));
  });
  timers.after(dueAt + 2 - performance.now(), () => {
    order.push("second");
    done.resolve(performance.now());
  });
  assert.ok(await done.promise >= dueAt + 2);
  assert.deepEqual(order, ["first", "second", "end of the turn"]);
});

Deno.test("cancelling one timer leaves the others, even those with the same function", async () => {
  const timers = new SharedTimers();
  let calls = 0;
  const count = () => void calls++;
  const cancel = timers.after(20, count);
  timers.after(20, count);
  cancel();
  cancel();
  // A timer that cancels a later one of its slot.
  timers.after(20, () => cancelLast());
  const cancelLast = timers.after(20, count);
  await new Promise<void>((resolve) => timers.after(20, resolve));
  assert.equal(calls, 1);
});

Deno.test("cancelled timers do not keep the process alive", async () => {
  const module = new URL("./shared_timers.ts", import.meta.url);
  const code = `import { SharedTimers } from "${module}";
    const timers = new SharedTimers();
    const cancels = [timers.after(600_000, () => {}), timers.after(600_000, () => {})];
    for (const cancel of cancels) cancel();`;
  const { success } = await new Deno.Command(Deno.execPath(), {
    args: ["eval", code],
    signal: AbortSignal.timeout(30_000),
  }).output();
  assert.ok(success);
});
