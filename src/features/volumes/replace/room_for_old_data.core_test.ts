import assert from "node:assert/strict";
import { chooseKept } from "./room_for_old_data.core.ts";

const library = { whole: 600, changes: 10, freed: 5, hasLinks: false };
const database = { whole: 100, changes: 80, freed: 90, hasLinks: false };

Deno.test("less room keeps less old data, and deletes from as few folders as possible", () => {
  assert.deepEqual(
    [700, 110, 109, 89, -1, -6].map((room) => chooseKept([library, database], room)),
    [
      ["whole", "whole"],
      ["changes", "whole"],
      ["changes", "changes"],
      ["changes", "nothing"],
      ["nothing", "nothing"],
      undefined,
    ],
  );
});

Deno.test("a folder with hard links is not staged whole while others keep their files", () => {
  const linked = { ...database, hasLinks: true };
  assert.deepEqual(chooseKept([library, linked], 200), ["changes", "changes"]);
});
