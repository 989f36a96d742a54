import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { silentLogger } from "../../base/log.ts";
import type { Picture } from "../../core/network/picture.ts";
import { ConnectionResets } from "./connection_resets.ts";

const OLD = "10.0.1.7";
const NEW = "10.0.1.8";
const CLIENT = { client: "10.0.1.4", clientPort: 40000, serverPort: 80 };

type Phase = "serving" | "draining" | "idle";

/** Node n1 has two clients of a task on n2: one by its virtual address, and a direct one. */
class Node implements AsyncDisposable {
  readonly clock = new ManualClock();
  /** What was done to the connections. */
  readonly done = new Set<string>();
  peerAnswers = true;
  hasDomain = false;
  readonly #stop = new AbortController();
  readonly #resets = new ConnectionResets({
    nodeId: "n1",
    clock: this.clock,
    logger: silentLogger,
    probes: { send() {}, answered: () => this.peerAnswers ? ["10.0.1.102"] : [], close() {} },
    host: {
      translated: async () => [{ ...CLIENT, server: "vip", task: OLD }],
      direct: async ({ addresses }) => addresses.map((server) => ({ ...CLIENT, server })),
      forget: async (addresses) => void this.done.add(`forget ${addresses}`),
      abort: async ({ addresses }) => void this.done.add(`abort ${addresses}`),
      tickle: (all) => void this.done.add(`tickle ${all.map(({ server }) => server)}`),
    },
  });
  readonly #running = this.#resets.run(this.#stop.signal);

  /** Returns what is done within 30 s of hearing of these tasks. */
  async hears(tasks: Record<string, [node: string, address: string, Phase]>): Promise<string[]> {
    const endpoints = Object.entries(tasks).map(([id, [nodeId, address, phase]]) =>
      [id, {
        nodeId,
        serviceId: "web",
        addresses: [{ networkId: "net", address }],
        serving: phase === "serving",
        draining: phase === "draining",
      }] as const
    );
    const picture = {
      networks: new Map([["net", {
        name: "net",
        peers: [{ nodeId: "n2", gateway: "10.0.1.102" }],
      }]]),
      services: new Map([["web", { networks: [] }]]),
      endpoints: new Map(endpoints),
      declared: new Map(this.hasDomain ? [["web/proxy", [{ serviceId: "web" }]]] : []),
    } as unknown as Picture;
    await this.#resets.note(picture, this.#stop.signal);
    this.#resets.setInForce(picture);
    await this.clock.advance(30_000);
    return [...this.done];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    await this.#running;
  }
}

const RESET = [`forget ${OLD}`, "tickle vip", `abort ${OLD}`];

Deno.test("connections to a dead node are reset when its task is replaced, not before", async () => {
  await using node = new Node();
  await node.hears({ old: ["n2", OLD, "serving"] });
  node.peerAnswers = false;
  assert.deepEqual(await node.hears({ old: ["n2", OLD, "idle"] }), []);
  const done = await node.hears({ old: ["n2", OLD, "idle"], next: ["n3", NEW, "serving"] });
  assert.deepEqual(done, RESET);
  assert.equal(node.clock.timers, 0);
});

Deno.test("a node that has only lost its manager keeps its connections, until it dies", async () => {
  await using node = new Node();
  await node.hears({ old: ["n2", OLD, "serving"] });
  assert.deepEqual(
    await node.hears({ old: ["n2", OLD, "idle"], next: ["n3", NEW, "serving"] }),
    [],
  );
  node.peerAnswers = false;
  await node.clock.advance(30_000);
  assert.deepEqual([...node.done], RESET);
});

Deno.test("a task that stops gracefully keeps its connections", async () => {
  await using node = new Node();
  await node.hears({ old: ["n2", OLD, "serving"] });
  node.peerAnswers = false;
  await node.hears({ old: ["n2", OLD, "draining"], next: ["n3", NEW, "serving"] });
  node.peerAnswers = true;
  assert.deepEqual(await node.hears({ next: ["n3", NEW, "serving"] }), []);
  assert.equal(node.clock.timers, 0);
});

Deno.test("connections to an address that has a new task are only tickled", async () => {
  await using node = new Node();
  await node.hears({ old: ["n2", OLD, "serving"] });
  node.peerAnswers = false;
  assert.deepEqual(await node.hears({ next: ["n3", OLD, "idle"] }), []);
  assert.deepEqual(await node.hears({ next: ["n3", OLD, "serving"] }), [`tickle ${OLD}`]);
});

Deno.test("the proxy's connections to a dead node's receiver end, also if the task's address is passed on", async () => {
  await using node = new Node();
  node.hasDomain = true;
  node.peerAnswers = false;
  await node.hears({ old: ["n2", OLD, "serving"] });
  assert.ok((await node.hears({ next: ["n3", OLD, "serving"] })).includes("abort 10.0.1.102"));
});
