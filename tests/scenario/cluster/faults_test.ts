import assert from "node:assert/strict";
import { Faults } from "@/src/base/faults.ts";
import { silentLogger } from "@/src/base/log.ts";
import { DescriptionNews } from "@/src/roles/agent/description_news.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { checked, node } from "../../support/problem_state.ts";

Deno.test("an agent's failure is a problem while it lasts, and a short one is none", async () => {
  const clock = new ManualClock();
  const faults = new Faults(clock);
  const executor = { describe: () => Promise.resolve({}) };
  const news = new DescriptionNews({ clock, executor, logger: { ...silentLogger, faults } });
  const afterMinute = async () => {
    await clock.advance(60_000);
    const Description = await news.current(new AbortController().signal);
    return checked({ node: [node("1", "ready", { Description })] }).said.join();
  };
  for (
    const expected of ["", "", "warning state-unstored: its agent cannot store its state: full"]
  ) {
    faults.note("state-unstored", new Error("full"));
    assert.equal(await afterMinute(), expected);
  }
  assert.equal(await afterMinute(), "");
  faults.note("state-unstored");
  faults.note("settings-unread");
  assert.match(await afterMinute(), /^warning settings-unread: [^:]*$/);
  faults.end("settings-unread");
  assert.equal(await afterMinute(), "");
});

Deno.test("a node cannot invent a kind of problem", () => {
  const Description = { Faults: { constructor: "x", "quorum-lost": "x" } };
  assert.deepEqual(checked({ node: [node("1", "ready", { Description })] }).said, []);
});
