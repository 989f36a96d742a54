import assert from "node:assert/strict";
import { parse } from "yaml";
import { runFleet } from "../testing/fake_environment.ts";

async function config(line: string, files: Record<string, string>) {
  const { code, out, err } = await runFleet(["compose", ...line.split(" ")], { files });
  assert.equal(code, 0, err);
  return out;
}

const only = (text: string) => ({ "compose.yaml": text });

Deno.test("config --no-interpolate keeps variables in values of every kind", async () => {
  const web = {
    image: "app:${TAG:?name it}",
    ports: ["${PORT:-8080}:80"],
    volumes: ["${DATA:-./data}:/data", "./conf:/conf:ro"],
    deploy: { replicas: "${N}" },
    restart: "${RESTART}",
    env_file: "${ENV}.env",
  };
  const files = only(JSON.stringify({ services: { web } }));
  assert.deepEqual(parse(await config("config --no-interpolate", files)), {
    name: "work",
    networks: { default: { name: "work_default" } },
    services: {
      web: {
        ...{ ...web, networks: { default: null } },
        volumes: ["${DATA:-./data}:/data", "/work/conf:/conf:ro"],
      },
    },
  });
});

Deno.test("config --no-interpolate merges later, extended and included files", async () => {
  const out = await config("config --no-interpolate --format json", {
    "compose.yaml": `include: [db/compose.yaml]
services:
  web:
    extends: {file: base/base.yaml, service: app}
    environment: [A=1, B=$B]
    command: [a]
    ports: ["$P:80"]
    dns: 1.1.1.1
    volumes: ["\${OLD:-./old}:/data"]`,
    "compose.override.yaml": `services:
  web: {environment: {A: "2"}, command: [b], ports: ["$Q:81"], dns: !reset [], volumes: ["$NEW:/data"]}`,
    "/work/base/base.yaml": "services: {app: {build: .}}",
    "/work/db/compose.yaml": "name: other\nservices: {db: {image: $DB, env_file: db.env}}",
  });
  const networks = { default: null };
  assert.deepEqual(JSON.parse(out).services, {
    db: { image: "$DB", env_file: "/work/db/db.env", networks },
    web: {
      ...{ build: { context: "/work/base" }, environment: { A: "2", B: "$B" }, command: ["b"] },
      ...{ ports: ["$P:80", "$Q:81"], volumes: ["$NEW:/data"], networks },
    },
  });
});

Deno.test("config --variables lists each variable once, also those in defaults", async () => {
  const files = only('services: {web: {image: "$A${A:-${B:?}}$$C", user: "${D:+x}"}}');
  const plain = { DefaultValue: "", PresenceValue: "", Required: false };
  assert.deepEqual(JSON.parse(await config("config --variables --format json", files)), {
    A: { ...plain, Name: "A", DefaultValue: "${B:?}" },
    B: { ...plain, Name: "B", Required: true },
    D: { ...plain, Name: "D", PresenceValue: "x" },
  });
});

Deno.test("config prints ports and dependencies in their long forms", async () => {
  const files = only(
    "services: {db: {image: x}, web: {image: x, ports: ['81:80'], depends_on: [db]}}",
  );
  const { ports, depends_on } = parse(await config("config", files)).services.web;
  assert.deepEqual(ports, [{ mode: "ingress", target: 80, published: "81", protocol: "tcp" }]);
  assert.deepEqual(depends_on, { db: { condition: "service_started", required: true } });
});

Deno.test("config can leave out the checks, the env files and the paths", async () => {
  const files = only(`services:
  half: {volumes: ["./a:/a"], env_file: absent.env}
  tool: {profiles: [tools]}
models: {m: {model: ai/small}}`);
  assert.equal((await runFleet(["compose", "config"], { files })).code, 1);
  assert.equal(await config("config --no-consistency --services", files), "half\n");
  assert.equal(await config("config --no-consistency --models", files), "ai/small\n");
  assert.match(await config("config --no-env-resolution", files), /env_file: \/work\/absent.env/);
  assert.match(await config("config --no-path-resolution", files), /- \.\/a:\/a/);
});

Deno.test("config --hash changes only for the service whose settings change", async () => {
  const hashes = async (value: string, keys = "*") =>
    (await config(`config --hash ${keys}`, {
      ...only("services: {a: {image: x, env_file: a.env, depends_on: [b]}, b: {image: x}}"),
      "/work/a.env": `A=${value}`,
    })).trim().split("\n");
  const [before, after] = [await hashes("1"), await hashes("2")];
  assert.match(before[0]!, /^a [0-9a-f]{64}$/);
  assert.notEqual(after[0], before[0]);
  assert.equal(after[1], before[1]);
  assert.deepEqual(await hashes("1", "a"), [before[0]]);
});
