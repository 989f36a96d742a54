import assert from "node:assert/strict";
import { connect } from "../../../client/client.ts";
import { insteadOfForeign } from "./existing_image.ts";

const Name = "127.0.0.1:2378/app";

/** The tag has the image `new`. `engine` is the year of the engine's image, or a status. */
function choice(users: string[], engine: number, runs = false) {
  const answers: Record<string, unknown> = {
    "/fleet/images": [
      { Name, Digest: "new", Services: users },
      { Name, Digest: "old", Services: runs ? ["shop_web"] : [] },
    ],
    "/v2/app/manifests/old": { config: { digest: "c" } },
    "/v2/app/blobs/c": { created: "2025", rootfs: {} },
    "/images/app/json": engine > 2000 && { Created: `${engine}` },
  };
  const client = connect("tcp://agent:1", "none", undefined, (url) => {
    const answer = answers[new URL(url).pathname];
    return Promise.resolve(Response.json(answer || {}, { status: answer ? 200 : engine }));
  });
  const stored = `${Name}:latest`;
  const names = { stored, local: "app", running: runs ? `${stored}@old` : undefined };
  return insteadOfForeign(client, { client, agent: client }, names, {
    digest: "new",
    services: ["shop_web"],
  });
}

Deno.test("another project's build comes only through the engine", async () => {
  assert.equal(await choice(["blog_web"], 404), "removed");
  assert.equal(await choice([], 404), "removed");
  assert.equal(await choice(["blog_web"], 2024), "local");
  assert.equal(await choice(["blog_web"], 404, true), "running");
  assert.equal(await choice(["blog_web"], 2024, true), "running");
  assert.equal(await choice(["blog_web"], 2026, true), "local");
});

Deno.test("a project's own builds count on any engine, and for a deployer", async () => {
  assert.equal(await choice(["blog_web", "shop_web"], 404), undefined);
  assert.equal(await choice([], 404, true), undefined);
  assert.equal(await choice([], 403), undefined);
});
