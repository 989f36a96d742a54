import assert from "node:assert/strict";
import { ApiFailure } from "./api.ts";
import { keepLoading, type Loaded } from "./loading.ts";

/** Starts `keepLoading` with fake timers, which the test fires manually. */
function begin(everyMs?: number) {
  const asked: (PromiseWithResolvers<string> & { readonly signal: AbortSignal })[] = [];
  const timers: { readonly run: () => void; readonly ms: number }[] = [];
  const page = { state: { kind: "loading" } as Loaded<string> };
  const { setTimeout: real } = globalThis;
  const withTimers = async (work: () => void) => {
    globalThis.setTimeout = ((run: () => void, ms: number) => timers.push({ run, ms })) as never;
    work();
    // Wait for the promise callbacks: they run before the next timer.
    await new Promise((resolve) => real(resolve, 0));
    globalThis.setTimeout = real;
  };
  const stop = keepLoading<string>(
    (signal) => {
      const answer = { ...Promise.withResolvers<string>(), signal };
      asked.push(answer);
      return answer.promise;
    },
    (next) => page.state = next(page.state),
    everyMs,
  );
  return { asked, timers, page, withTimers, stop };
}

Deno.test("a refusal has none of the codes of Docker's API", () => {
  const { message } = new ApiFailure(
    400,
    "rpc error: code = InvalidArgument desc = port 80 is in use",
  );
  assert.equal(message, "port 80 is in use");
});

Deno.test("a value that is loaded again and again may take longer than the time between", async () => {
  const { asked, timers, page, withTimers, stop } = begin(5_000);
  // A pending request must be neither aborted nor replaced.
  assert.deepEqual([asked.length, timers.length, asked[0]!.signal.aborted], [1, 0, false]);
  await withTimers(() => asked[0]!.resolve("volumes"));
  assert.deepEqual(page.state, { kind: "there", value: "volumes" });
  assert.deepEqual(timers.map(({ ms }) => ms), [5_000]);
  timers[0]!.run();
  assert.equal(asked.length, 2);
  stop();
  assert(asked[1]!.signal.aborted);
});

Deno.test("a value is requested again when its node did not answer, but not when it was refused", async () => {
  const { asked, timers, page, withTimers, stop } = begin();
  await withTimers(() => asked[0]!.reject(new ApiFailure(503, "the node does not answer")));
  assert.deepEqual(page.state, { kind: "failed", message: "the node does not answer" });
  assert.equal(timers.length, 1);
  timers[0]!.run();
  await withTimers(() => asked[1]!.reject(new ApiFailure(404, "no such service")));
  assert.deepEqual(page.state, { kind: "failed", message: "no such service" });
  assert.equal(timers.length, 1);
  stop();
});

Deno.test("an old value is not shown as current while its route keeps hanging", async () => {
  const { asked, timers, page, withTimers, stop } = begin(5_000);
  const kinds: string[] = [];
  for (const isLate of [false, true, true, false, true]) {
    const { resolve, reject } = asked.at(-1)!;
    await withTimers(() => isLate ? reject(new DOMException("", "TimeoutError")) : resolve("fine"));
    kinds.push(page.state.kind);
    timers.at(-1)!.run();
  }
  stop();
  assert.deepEqual(kinds, ["there", "there", "failed", "there", "there"]);
});
