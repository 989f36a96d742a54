import { deepStrictEqual, rejects } from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { silentLogger } from "@/src/base/log.ts";
import { inOnePiece } from "@/src/base/one_piece.ts";
import type { StoredFiles } from "../model/calls.ts";
import { EarlyCopies } from "./early_copies.ts";

const { signal } = new AbortController();
const encoder = new TextEncoder();

async function textOf(bytes: AsyncIterable<Uint8Array>): Promise<string> {
  let text = "";
  for await (const piece of bytes) text += new TextDecoder().decode(piece);
  return text;
}

Deno.test("only the chosen node reads an upload, and only while it is copied", async () => {
  const asked: string[] = [];
  const copying = Promise.withResolvers<void>();
  const early = new EarlyCopies({
    clock: new ManualClock(),
    nodeId: "leader",
    logger: silentLogger,
    files: {
      follow: () => inOnePiece(encoder.encode("own")),
      size: () => Promise.resolve(undefined),
      read: () => inOnePiece(new Uint8Array(0)),
      put: () => Promise.resolve(),
      sweep: () => Promise.resolve(0),
    },
    ask: async (nodeId, path) => {
      asked.push(`${nodeId} ${path}`);
      if (path.startsWith("image-follow")) await copying.promise;
      const body = inOnePiece(
        encoder.encode(path.startsWith("image-follow") ? '{"result":null}\n' : "theirs"),
      );
      return { status: 200, contentType: "", body };
    },
    placesFor: (_, pusher) => [pusher === "leader" ? "n2" : "leader"],
  });
  const copies = [
    early.begin("leader", { name: "a", upload: "u1" }, signal),
    early.begin("n3", { name: "a", upload: "u2" }, signal),
  ];
  deepStrictEqual(await textOf(early.read("n2", "u1", signal)), "own");
  deepStrictEqual(await textOf(early.read("leader", "u2", signal)), "theirs");
  await rejects(textOf(early.read("n3", "u1", signal)), /must not follow/);
  copying.resolve();
  await Promise.all(copies);
  await rejects(textOf(early.read("n2", "u1", signal)), /must not follow/);
  deepStrictEqual(asked, [
    "n2 image-follow?upload=u1",
    "leader image-follow?upload=u2",
    "n3 image-upload?upload=u2",
  ]);
});

Deno.test("the copy of an image waits for an early copy while its bytes move", async () => {
  const clock = new ManualClock();
  const ends = new Map<string, (error: Error) => void>();
  const copies = new EarlyCopies({
    ...{ nodeId: "pusher", clock, logger: silentLogger, placesFor: () => ["slow", "failing"] },
    files: {
      async *follow() {
        for (;;) yield await Promise.resolve(new Uint8Array(1));
      },
    } as unknown as StoredFiles,
    ask: (node) => new Promise((_, reject) => ends.set(node, reject)),
  });
  void copies.begin("pusher", { name: "web", upload: "upload" }, signal);
  await copies.arrived("slow", "another", signal);
  ends.get("failing")!(new Error("the disk is full"));
  await copies.arrived("failing", "web", signal);

  let isWaiting = true;
  const waiting = copies.arrived("slow", "web", signal).then(() => isWaiting = false);
  await copies.read("slow", "upload", signal).next();
  await clock.advance(5_000);
  await copies.arrived("failing", "web", signal);
  deepStrictEqual(isWaiting, true);
  await clock.advance(5_000);
  await waiting;
});
