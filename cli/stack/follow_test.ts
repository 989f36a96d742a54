import assert from "node:assert/strict";
import type { Deployment } from "@/src/features/stacks/records/model/stack.ts";
import { FakeEnvironment } from "../testing/fake_environment.ts";
import type { VerbContext } from "../verb.ts";
import { followDeployment } from "./follow.ts";

const START = { ID: "shop.1", Stack: "shop", Goal: "started", Result: "deploying", TimeoutMs: 1 };

/** The output for a service that has had the error `Err`, and is then seen running. */
async function outputAfter(Err: string, Result: "works" | "not-checked"): Promise<string[]> {
  const waiting = { Name: "shop_web", State: "waiting", Trouble: { Task: "t1", Err } };
  const ready = { Name: "shop_web", State: "ready", Finding: { Result, Why: "is healthy" } };
  const first = { ...START, Version: { Index: 1 }, Services: [waiting] };
  const last = { ...START, Version: { Index: 2 }, Services: [ready], ReachedAt: "2027-01-01" };
  const lines: string[] = [];
  const print = (line: string) => void lines.push(line);
  const client = { get: () => Promise.resolve(last) };
  const context = { client, env: new FakeEnvironment({}), print, warn: print };
  await followDeployment(context as unknown as VerbContext, first as unknown as Deployment, {});
  return lines;
}

Deno.test("a service that is seen running between two crashes has not converged", async () => {
  assert.deepEqual(await outputAfter("task: non-zero exit (2)", "not-checked"), [
    "shop_web: non-zero exit (2)",
    "shop_web has crashed during its start, and may crash again: see fleet status shop",
    "Stack shop started",
  ]);
});

Deno.test("an earlier error leaves no doubt if it was no crash, or if the service works", async () => {
  const afterCrash = await outputAfter("task: non-zero exit (2)", "works");
  assert.equal(afterCrash.at(-1), "Stack shop converged");
  const afterWait = await outputAfter("the port is taken", "not-checked");
  assert.equal(afterWait.at(-1), "Stack shop converged");
});
