import assert from "node:assert/strict";
import fc from "fast-check";
import { FleetError } from "../../base/errors.ts";
import { decodeFromAgent } from "./from_agent.ts";
import type { SchemaFields } from "../json.ts";
import { type Node, NodeDescription } from "../nodes/node.ts";
import { TaskStatus } from "../tasks/task.ts";
import { hasOtherVersion } from "../upgrade/gate.ts";

function refused(message: unknown, sentence: RegExp): void {
  assert.throws(() => decodeFromAgent(message), (error) => {
    assert(error instanceof FleetError, String(error));
    assert.equal(error.kind, "invalid");
    assert.match(error.message, sentence);
    return true;
  });
}

Deno.test("valid messages of a node pass unchanged", () => {
  const description = {
    Hostname: "h1",
    Levels: { kernel: 8 },
    Platform: { Architecture: "x86_64", OS: "linux" },
    Resources: { NanoCPUs: 2e9, MemoryBytes: 1024 },
    Engine: { EngineVersion: "20.10", Labels: { a: "b" }, Plugins: [{ Type: "Log", Name: "x" }] },
    Overlay: { Addr: "10.0.0.7", Subnets: ["10.0.0.0/24"] },
  };
  assert.deepEqual(decodeFromAgent({ type: "hello", description }), { type: "hello", description });
  assert.deepEqual(decodeFromAgent({ type: "heartbeat" }), { type: "heartbeat" });
  const news = { type: "heartbeat", volumes: 7 };
  assert.deepEqual(decodeFromAgent(news), news);
  assert.deepEqual(decodeFromAgent({ ...news, volumes: "7" }), { type: "heartbeat" });
  assert.deepEqual(decodeFromAgent({ type: "applied", sequence: 7 }), {
    type: "applied",
    sequence: 7,
  });
  const status = {
    Timestamp: "2026-01-01T00:00:00.000Z",
    State: "failed",
    Err: "task: non-zero exit (1)",
    ContainerStatus: { ContainerID: "ab12".repeat(16), ExitCode: 1 },
  };
  const message = { type: "status", updates: [{ taskId: "t1", status }] };
  assert.deepEqual(decodeFromAgent(message), message);
});

Deno.test("a node's address cannot be a command for tools on other nodes", () => {
  const hello = (Overlay: unknown) => ({ type: "hello", description: { Overlay } });
  for (const Addr of ["10.0.0.7\nlink del eth0", "10.0.0.7 dev eth0", "$(id)", "-h", "fe80::1%x"]) {
    refused(hello({ Addr }), /Overlay\.Addr: expected an IP address/);
  }
  refused(hello({ Addr: 7 }), /Overlay\.Addr: expected string/);
  refused(hello({ Subnets: ["10.0.0.0/24\nflush"] }), /Overlay\.Subnets/);
  refused(hello({ Routes: ["0.0.0.0"] }), /Overlay\.Routes/);
});

Deno.test("a hostname cannot move the cursor, and a description has a maximum size", () => {
  const hello = (description: unknown) => decodeFromAgent({ type: "hello", description });
  const said = hello({ Hostname: "\x1b[2Jroot\n\u202e" });
  assert(said.type === "hello");
  assert.equal(said.description.Hostname, "2Jroot--");
  const Labels = Object.fromEntries(Array.from({ length: 9_000 }, (_, i) => [`label${i}`, "x"]));
  assert(JSON.stringify(hello({ Engine: { Labels } })).length < 66_000);
});

Deno.test("a node of 0.2.0 that reports a problem for each of 3,000 ports is accepted", () => {
  const Problems = Array.from(
    { length: 3_000 },
    (_, i) => `port ${i} ${"is not answered ".repeat(9)}`,
  );
  const Overlay = {
    Problems,
    Subnets: Array(300).fill("10.0.0.0/24"),
    Resolvers: Array(20).fill("9.9.9.9"),
  };
  const said = decodeFromAgent({ type: "hello", description: { Overlay } });
  assert(said.type === "hello");
  assert.deepEqual(
    Object.values(said.description.Overlay!).map((list) => (list as []).length).sort(),
    [
      16,
      16,
      256,
    ],
  );
});

/** Fills every text field of a schema, so that fields added later are covered as well. */
function filled(schema: SchemaFields, text: string): unknown {
  const inner = schema.wrapped ?? schema.pipe?.[0];
  if (inner) return filled(inner, text);
  if (schema.entries) {
    return Object.fromEntries(
      Object.entries(schema.entries).map(([name, entry]) => [name, filled(entry, text)]),
    );
  }
  if (schema.item) return [filled(schema.item, text)];
  if (schema.value) return { [text]: filled(schema.value, text) };
  const { type, options } = schema as { type?: string; options?: readonly string[] };
  return type === "string"
    ? text
    : type === "number"
    ? 1
    : type === "boolean"
    ? true
    : options?.[0];
}

Deno.test("no text field of a node's message passes control characters for terminals", () => {
  const evil = "a\x1b[2J\x9b1A\x07\r\n\x7f\u202eb";
  const controls = /[\p{Cc}\p{Bidi_Control}]/u;
  const description = filled(NodeDescription as unknown as SchemaFields, evil) as {
    Overlay: Record<string, unknown>;
  };
  // These fields accept only addresses and subnets.
  Object.assign(description.Overlay, {
    Addr: "10.0.0.7",
    Subnets: [],
    Routes: [],
    Resolvers: [],
  });
  const status = filled(TaskStatus as unknown as SchemaFields, evil) as {
    ContainerStatus: Record<string, unknown>;
    Restarts: Record<string, unknown>;
  };
  status.ContainerStatus["ContainerID"] = "a".repeat(64);
  const Timestamp = "2026-01-01T00:00:00.000Z";
  status.Restarts["At"] = Timestamp;
  const updates = [{ taskId: "t1", status: { ...status, Timestamp } }];
  for (const message of [{ type: "hello", description }, { type: "status", updates }]) {
    const texts: string[] = [];
    JSON.stringify(decodeFromAgent(message), (key, value) => {
      texts.push(key, ...(typeof value === "string" ? [value] : []));
      return value;
    });
    assert(texts.filter((text) => /^a.*b$/.test(text)).length > 2, texts.join(" "));
    assert.deepEqual(texts.filter((text) => controls.test(text)), []);
  }
});

Deno.test("statuses with invalid fields are refused before they reach the log", () => {
  const status = (value: unknown, taskId = "t1") => ({
    type: "status",
    updates: [{ taskId, status: value }],
  });
  refused(status({ State: "king" }), /State/);
  refused(status({ State: "running", Timestamp: "soon" }), /Timestamp/);
  // Only full container ids are accepted, because a prefix could match another node's container.
  for (const ContainerID of ["../x", "ab12", "ab".repeat(33), "AB".repeat(32)]) {
    refused(status({ State: "running", ContainerStatus: { ContainerID } }), /ContainerID/);
  }
  refused(status({ State: "running", ContainerStatus: { ExitCode: 1.5 } }), /ExitCode/);
  refused(status({ State: "running" }, "../../t1"), /taskId/);
  refused({ type: "status", updates: Array(1_001).fill({}) }, /at most 1000/);
  refused({ type: "status", updates: "all" }, /updates/);
  refused({ type: "king" }, /unknown message/);
});

Deno.test("a task with thousands of published ports does not end its node's session", () => {
  const Ports = Array.from({ length: 5_000 }, (_, i) => ({ TargetPort: i + 1 }));
  const status = { State: "running", PortStatus: { Ports } };
  const message = decodeFromAgent({ type: "status", updates: [{ taskId: "t1", status }] });
  assert(message.type === "status");
  assert.deepEqual(message.updates[0]?.status.PortStatus?.Ports, Ports.slice(0, 1_000));
});

Deno.test("any input is either decoded, or refused with one sentence", () => {
  const message = fc.oneof(
    fc.jsonValue(),
    fc.record({
      type: fc.constantFrom("hello", "status", "heartbeat"),
      description: fc.jsonValue(),
      updates: fc.oneof(
        fc.jsonValue(),
        fc.array(fc.record({ taskId: fc.string(), status: fc.jsonValue() })),
      ),
    }),
  );
  fc.assert(fc.property(message, (raw) => {
    try {
      decodeFromAgent(raw);
    } catch (error) {
      assert(error instanceof FleetError, String(error));
      assert.equal(error.kind, "invalid");
    }
  }));
});

Deno.test("a node that names no format counts as one of another version", () => {
  const hello = decodeFromAgent({ type: "hello", description: { Hostname: "h1" } });
  assert(hello.type === "hello");
  assert(hasOtherVersion({ Description: hello.description } as Node));
});
