import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { serveConnection } from "@/src/api/front/front.ts";
import { isClusterPath } from "@/src/api/front/route_choice.ts";
import type { Duplex } from "@/src/base/duplex.ts";
import { silentLogger } from "@/src/base/log.ts";
import { type Dice, fuzzTexts } from "../support/fuzzed_text.ts";

const REQUESTS = [
  "GET /v1.41/services?filters=%7B%7D HTTP/1.1\r\nHost: f\r\n\r\n",
  "HEAD http://f/_ping HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
  "POST /swarm/init HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n{}",
  "POST /secrets/create HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1;a=b\r\n{\r\n1\r\n}\r\n0\r\nA: b\r\n\r\n",
  "POST /v1.41/exec/1/start HTTP/1.1\r\nUpgrade: tcp\r\nConnection: Upgrade\r\n\r\nraw",
  "GET /images/json HTTP/1.1\r\n\r\n",
];
const WORDS = [
  ..."\r\n\t :;/.%?#0f\0\x7f\x85\xa0\xff",
  ...["\r\n", "%2f", "%73", "1\r\nx\r\n", "A: b\r\n", "Content-Length: 9\r\n"],
  "Transfer-Encoding: chunked\r\n",
];

/** The other end of a connection. It sends `text` in pieces, and records what it gets. */
class Peer implements Duplex {
  #left: Uint8Array;
  readonly #pieceBytes: number;
  got = "";
  isClosed = false;

  constructor(text: string, pieceBytes: number) {
    this.#left = Buffer.from(text, "latin1");
    this.#pieceBytes = pieceBytes;
  }
  async read(buffer: Uint8Array): Promise<number | null> {
    const piece = this.#left.subarray(0, Math.min(buffer.length, this.#pieceBytes));
    this.#left = this.#left.subarray(piece.length);
    buffer.set(piece);
    return piece.length || null;
  }
  async write(bytes: Uint8Array): Promise<number> {
    this.got += Buffer.from(bytes).toString("latin1");
    return bytes.length;
  }
  async closeWrite(): Promise<void> {}
  close(): void {
    this.isClosed = true;
  }
}

/** The requests that the routes and the engine get. */
async function served(text: string, pieceBytes: number): Promise<string[]> {
  const [client, engine] = [new Peer(text, pieceBytes), new Peer("", 1)];
  const seen: string[] = [];
  await serveConnection(client, {
    app: async (request) => {
      request.headers.forEach(() => {});
      seen.push(`${request.method} ${request.url} ${await request.text()}`);
      return new Response("ok");
    },
    dialEngine: () => Promise.resolve(engine),
    dialRegistry: () => Promise.resolve(new Peer("", 1)),
    // The front only logs errors that it did not expect.
    logger: { ...silentLogger, log: (...line) => assert.fail(JSON.stringify(line)) },
  });
  assert(client.isClosed);
  assert(!/HTTP\/1\.1 5\d\d/.test(client.got), client.got);
  if (engine.got === "") return seen;
  const [, target = ""] = engine.got.split(" ", 2);
  // The engine decodes the path, and takes any digits and dots for a version.
  const path = decodeURIComponent(target.split(/[?#]/)[0]!).replace(/^\/v[\d.]+(?=\/)/, "");
  assert(!isClusterPath(path), `the engine got ${target}`);
  return [...seen, engine.got];
}

function connection(dice: Dice) {
  const request = () =>
    dice.below(3) ? dice.mutated(dice.pick(REQUESTS), WORDS) : dice.pick(REQUESTS);
  const text = Array.from({ length: 1 + dice.below(3) }, request).join("");
  return { pieceBytes: 1 + dice.below(40) + Math.floor(text.length / 1_000), text };
}

Deno.test("any bytes give the same requests, however they are split, and none about the cluster reaches the engine", () =>
  fuzzTexts(1_000, connection, async ({ text, pieceBytes }) => {
    const [whole, split] = [await served(text, Infinity), await served(text, pieceBytes)];
    assert(whole.join() === split.join(), `${whole.length} requests, or ${split.length} in pieces`);
  }));
