import assert from "node:assert/strict";
import { connect } from "@/src/client/client.ts";
import { pushImage } from "./send_image.ts";

const IMAGE = "127.0.0.1:2378/shop/web:1";
const IMPORT = "/v2/shop/web/import/1";
const PUSH = "/images/127.0.0.1:2378/shop/web/push";

/**
 * Pushes an image to a fake agent that responds to the import request with `answer`. Returns the
 * requested paths and the output.
 */
async function pushed(
  answer: Response,
  ofEngine: object = { status: "Pushed" },
): Promise<string[]> {
  const seen: string[] = [];
  const client = connect("tcp://agent:1", "none", undefined, (url) => {
    const { pathname } = new URL(url);
    seen.push(pathname);
    return Promise.resolve(pathname === IMPORT ? answer : line(ofEngine));
  });
  await pushImage({ client }, IMAGE, (line) => seen.push(line));
  return seen;
}

const line = (value: object) => new Response(`${JSON.stringify(value)}\n`);

Deno.test("an image that the agent has imported is not pushed by the engine", async () => {
  assert.deepEqual(await pushed(line({ Result: { Sent: 2, Known: 3 } })), [
    IMPORT,
    `Stored ${IMAGE} (layers sent: 2, in the cluster already: 3)`,
  ]);
});

Deno.test("the engine pushes if the agent is older or cannot read the image", async () => {
  const answers = [
    new Response("", { status: 404 }),
    line({ Problem: "no", Kind: "unimplemented" }),
  ];
  for (const answer of answers) {
    assert.deepEqual(await pushed(answer), [
      IMPORT,
      PUSH,
      `Stored ${IMAGE} (layers sent: 1, in the cluster already: 0)`,
    ]);
  }
});

Deno.test("any other failure of an import is reported with the image's name", async () => {
  await assert.rejects(pushed(line({ Problem: "the disk of h1 is full", Kind: "conflict" })), {
    message: `${IMAGE} was not stored: the disk of h1 is full`,
  });
});

Deno.test("a refused push is explained if the engine shows only the status", async () => {
  const errorDetail = { message: "unexpected status from HEAD request: 403 Forbidden" };
  await assert.rejects(
    pushed(new Response("", { status: 404 }), { errorDetail }),
    /403 Forbidden \(a worker cannot replace an image that was pushed on another node: use a manager\)/,
  );
});

Deno.test("an agent that ends during an import is reported in a sentence", async () => {
  const broken = new ReadableStream({ pull: (body) => body.error(new TypeError("fetch failed")) });
  await assert.rejects(pushed(new Response(broken)), {
    message: `${IMAGE} was not stored: the connection to the agent broke; try again when it runs`,
  });
});
