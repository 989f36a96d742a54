import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { Faults } from "@/src/base/faults.ts";
import { silentLogger } from "@/src/base/log.ts";
import { OwnImages } from "./images.ts";

Deno.test("a pull that falls back to the registry is a fault that names only the image", () => {
  const logger = { ...silentLogger, faults: new Faults(new ManualClock()) };
  const images = new OwnImages({ options: { dataDir: "/nowhere" }, logger } as never);
  images.copyFailed("nginx:1", "the engine's words");
  assert.deepEqual(logger.faults.listed(), { "image-copy-unused": "nginx:1" });
});
