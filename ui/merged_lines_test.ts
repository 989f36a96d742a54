import assert from "node:assert/strict";
import { mergedLines } from "./merged_lines.ts";

Deno.test("a list keeps what somebody else changed while the user typed", () => {
  const opened = "A=1\nB=1\nC=1";
  assert.equal(mergedLines(opened, opened, "A=2\n\nB=1"), "A=2\n\nB=1");
  // Somebody else has changed B, removed C and added D.
  assert.equal(mergedLines("A=1\nB=2\nD=1", opened, "A=2\nB=1\nC=1"), "A=2\nB=2\nD=1");
  // The user and somebody else have both changed A. The user's value wins.
  assert.equal(mergedLines("A=3\nB=1\nC=1", opened, "A=2\nB=1"), "A=2\nB=1");
  assert.equal(mergedLines("8080:80/tcp\n53:53/udp", "8080:80/tcp", ""), "53:53/udp");
});
