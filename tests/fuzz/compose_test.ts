import assert from "node:assert/strict";
import { parse } from "yaml";
import { configText } from "@/src/core/stack/write/config_text.ts";
import { desiredStack } from "@/src/core/stack/convert/desired.ts";
import { load } from "@/src/core/stack/test_support.ts";
import { withoutValues } from "@/src/core/stack/yaml/without_values.ts";
import { type Dice, fuzzTexts, refusal } from "../support/fuzzed_text.ts";

const FILE = `version: "3.9"
name: shop
include: [more.yml]
x-base: &base {image: "nginx:1", init: true}
services:
  web:
    <<: *base
    command: sh -c 'echo $$A'
    hostname: "{{.Node.ID}}"
    environment: [A=1, "B=\${B:-2}"]
    env_file: [web.env]
    ports: ["80-81:80-81/udp", {target: 90, published: 90, mode: host}]
    volumes: ["data:/d:ro", {type: bind, source: /a, target: /b, bind: {propagation: shared}}]
    tmpfs: ["/t:size=1m"]
    devices: ["/dev/a:/dev/b:r"]
    networks: {back: {aliases: [w]}}
    secrets: [{source: key, target: k, uid: "1", mode: 0440}]
    configs: [page]
    extra_hosts: ["a:10.0.0.1"]
    dns: [10.0.0.2]
    cap_add: [NET_ADMIN]
    security_opt: ["no-new-privileges:true"]
    ulimits: {nofile: {soft: 1, hard: 2}}
    healthcheck: {test: [CMD, x], interval: 1s}
    logging: {driver: local, options: {max-size: 1m}}
    stop_signal: SIGINT
    restart: always
    depends_on: {db: {condition: service_healthy}}
    deploy:
      replicas: 2
      labels: {fleet.domain: a.example.com, fleet.domain.port: "80"}
      placement: {constraints: [node.role==worker], preferences: [{spread: node.labels.a}]}
      resources: {limits: {cpus: "0.5", memory: 64m}}
      update_config: {order: start-first, max_failure_ratio: 0.1}
      restart_policy: {condition: any}
  db:
    extends: {file: more.yml, service: more}
    build: {context: ., args: [A], secrets: [{source: key}], additional_contexts: {a: b}}
networks: {back: {ipam: {config: [{subnet: 10.1.0.0/24}]}}}
volumes: {data: {name: d, driver_opts: {a: b}, labels: {fleet.copies: "1"}}}
secrets: {key: {environment: KEY}}
configs: {page: {content: hello, name: p}}
`;
const OPTIONS = {
  variables: { S: "hunter2" },
  files: { "/work/web.env": "C=hunter2", "/work/more.yml": "services: {more: {image: x}}" },
};
const NAMES = ["__proto__", "constructor", "toString", "", "web", "db", "external", "extends"];
const WORDS = [
  ..."\"'[]{},:#-&*!|>%?$/.0 \t\n\r\0\u00a0",
  ...["$S", "${", "{{", "*base", "&base ", "<<: ", "!reset ", "!override ", "\n---\n", ...NAMES],
];
const VALUES = [
  ...[null, true, -1, 0.5, 1e30, [], {}, [null], [[]], [{}], "1-65535", ...NAMES],
  ...["$S", "$S !", '"$S', "/$S", "a:$S", "$S:/a", "a=$S", "$S==a", "{{$S}}", "{{.$S}}", ["$S"]],
];
const TREE = JSON.stringify(parse(FILE, { merge: true }));

/** Changes the file as text, or replaces some of its values and keys. */
function changedFile(dice: Dice): string {
  if (dice.below(3) === 0) return dice.mutated(FILE, WORDS);
  const slots: [holder: Record<string, unknown>, key: string][] = [];
  const tree = JSON.parse(TREE, function (key, value) {
    slots.push([this, key]);
    return value;
  });
  for (let left = 1 + dice.below(2); left > 0; left--) {
    const [holder, key] = dice.pick(slots);
    const old = holder[key];
    const [name, value] = dice.pick<[string, unknown]>([
      [key, dice.pick(VALUES)],
      [key, typeof old === "string" ? dice.mutated(old, WORDS) : undefined],
      [dice.pick(NAMES), old],
    ]);
    Object.defineProperty(holder, name, { value, enumerable: true, configurable: true });
  }
  return JSON.stringify(tree);
}

Deno.test("a compose file is read, or refused by its place and without its values", async () => {
  await load(FILE, OPTIONS);
  const make = (dice: Dice) => [changedFile(dice), ...dice.below(5) === 0 ? [FILE] : []];
  await fuzzTexts(150, make, async (texts) => {
    const result = await load(texts, OPTIONS).catch(refusal);
    if (typeof result !== "string") {
      desiredStack("shop", result.file);
      return void configText(result.file);
    }
    assert.match(result, /^(a2?|\/work\/more)\.yml:/);
    assert.doesNotMatch(result, /native code|\[object |Cannot read|not iterable|call stack/);
    // The name of a file is a place.
    if (!/ cannot be read: /.test(result)) assert.doesNotMatch(withoutValues(result), /hunter2/);
  });
});
