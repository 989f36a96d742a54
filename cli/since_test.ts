import assert from "node:assert/strict";
import { sinceText } from "./since.ts";

Deno.test("times without a zone are local times, and dates begin at the local midnight", () => {
  const before = Deno.env.get("TZ");
  Deno.env.set("TZ", "Europe/Berlin");
  try {
    const seconds = (text: string) => String(Date.parse(text) / 1000);
    assert.equal(sinceText("2026-01-02", 0), seconds("2026-01-01T23:00:00Z"));
    assert.equal(sinceText("2026-07-02", 0), seconds("2026-07-01T22:00:00Z"));
    assert.equal(sinceText("2026-01-02T03:04:05", 0), seconds("2026-01-02T02:04:05Z"));
    assert.equal(sinceText("2026-01-02T03:04:05Z", 0), seconds("2026-01-02T03:04:05Z"));
  } finally {
    if (before === undefined) Deno.env.delete("TZ");
    else Deno.env.set("TZ", before);
  }
});

Deno.test("a mistyped time is answered with the forms of times, and of durations", () => {
  for (const text of ["17:02", "yesterday", "2026-13-45"]) {
    assert.throws(() => sinceText(text, 0), /invalid time.*2026-01-02T03:04.* 42m/);
  }
});
