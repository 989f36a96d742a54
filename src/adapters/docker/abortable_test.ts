import assert from "node:assert/strict";
import * as base from "../../base/abortable.ts";
import { abortable, pause } from "./abortable.ts";

Deno.test("the Docker adapter exports abortable and pause", () => {
  assert.equal(abortable, base.abortable);
  assert.equal(pause, base.pause);
});
