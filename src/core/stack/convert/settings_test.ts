import assert from "node:assert/strict";
import { settingsOf } from "../../../model/containers/container_settings.ts";
import { policyRefusal } from "../../../model/access/host_access.ts";
import { securityOptions } from "../../../model/containers/security_options.ts";
import type { ServiceSpec } from "../../../model/services/service_spec.ts";
import { configText } from "../write/config_text.ts";
import { desiredStack } from "./desired.ts";
import { specDifferences } from "../plan/differences.ts";
import { exportStack } from "../write/export.ts";
import { composeNameOf } from "../plan/compose_keys.ts";
import { wholeText } from "../load/pasted.ts";
import { planStack } from "../plan/plan.ts";
import { load, readPasted, web } from "../test_support.ts";

const files = {
  "/work/calls.json": '{ "defaultAction": "SCMP_ACT_ALLOW", "a b": 18446744073709551615 }',
  "/work/a.labels": 'com.example.a-b="1"\nb=file\n',
};

const ALL = web(`    annotations: [a=b]
    blkio_config: {weight: 300, device_read_bps: [{path: /dev/sda, rate: 1mb}]}
    cgroup: host
    cpu_rt_period: 1ms
    cpus: 0.5
    device_cgroup_rules: ["c 188:* rwm"]
    devices: [/dev/fuse, example.com/disk=one]
    expose: [80, 53-54/udp]
    gpus: all
    label_file: a.labels
    labels: {b: own}
    mem_limit: 64m
    mem_swappiness: 0
    memswap_limit: -1
    platform: linux/amd64
    post_start: [{command: echo $$A, environment: [A=1], privileged: true}]
    pull_policy: if_not_present
    security_opt: [no-new-privileges, "seccomp:calls.json", "label:level:s0:c1", apparmor=mine]
    shm_size: 1m
    tmpfs: ["/a:size=1m", "/b:uid=5,exec"]
    deploy: {resources: {reservations: {devices: [{driver: nvidia, count: 1, capabilities: [gpu]}]}}}
`);

async function specOf(...texts: string[]): Promise<ServiceSpec> {
  return desiredStack("s", (await load(texts, { files })).file).services[0]!;
}

Deno.test("a setting takes a field of the spec if there is one, and otherwise a label", async () => {
  const { ContainerSpec: container = {}, Resources } = (await specOf(ALL)).TaskTemplate!;
  assert.deepEqual(Resources?.Limits, { NanoCPUs: 5e8, MemoryBytes: 64 << 20 });
  assert.deepEqual(securityOptions(container.Privileges), [
    "label=level:s0:c1",
    'seccomp={"defaultAction":"SCMP_ACT_ALLOW","a b":18446744073709551615}',
    "no-new-privileges=true",
  ]);
  assert.partialDeepStrictEqual(container.Labels, { "com.example.a-b": "1", b: "own" });
  assert.partialDeepStrictEqual(settingsOf(container), {
    cpu_rt_period: 1000,
    mem_swappiness: 0,
    security_opt: ["apparmor=mine"],
    tmpfs: ["/b:uid=5,exec"],
    device_requests: [{ driver: "nvidia", count: 1 }, { driver: "cdi" }, {
      count: -1,
      capabilities: ["gpu"],
    }],
  });
  assert.match(
    policyRefusal([{ container }], {})!,
    /fuse.*188.*disk=one.*privileged hooks.*set --devices --privileged$/,
  );
});

Deno.test("settings survive stack config, the kept file and stack export", async () => {
  const [{ file }, spec] = [await load(ALL, { files }), await specOf(ALL)];
  const running = { services: [spec], networks: { s_default: {} }, configs: {} };
  const kept = wholeText("s", file);
  for (const text of [configText(file), kept, configText(exportStack("s", running))]) {
    assert.deepEqual(specDifferences(spec, (await readPasted("s", text)).desired.services[0]!), []);
  }
});

Deno.test("a later file adds to lists of settings, and replaces values", async () => {
  const spec = await specOf(
    ALL,
    web("    expose: [80, 81]\n    shm_size: 2m\n    security_opt: [apparmor=other]"),
  );
  const { expose, shm_size, security_opt } = settingsOf(spec.TaskTemplate?.ContainerSpec);
  assert.deepEqual([expose, shm_size, security_opt], [["80", "53-54/udp", "81"], 2 << 20, [
    "apparmor=other",
  ]]);
});

Deno.test("a setting with its default value replaces no task", async () => {
  const text = web("    cpus: 0\n    runtime: ''\n    expose: []\n    oom_kill_disable: false");
  assert.deepEqual(await specOf(text), await specOf(web("")));
});

Deno.test("a setting that no engine takes is refused with its place", async () => {
  for (
    const [line, why] of [
      ["tmpfs: /a:bind", /write it like/],
      ["security_opt: [nonsense]", /write it like/],
      ["security_opt: [seccomp=none.json]", /cannot be read/],
      ["security_opt: [seccomp=a.labels]", /JSON object/],
      ["memswap_limit: 1g", /set a mem_limit/],
      ["cpu_quota: 5000\n    cpus: 1", /leave one of them out/],
      ["expose: [9-1]", /lower one first/],
      ["platform: windows/amd64", /linux\/amd64/],
      ["gpus: [{count: 1, device_ids: [a]}]", /exclude each other/],
      ["pre_stop: [{user: a}]", /needs a command/],
    ] as const
  ) await assert.rejects(specOf(web(`    ${line}`)), new RegExp(`a\\.yml:4:.*${why.source}`));
});

Deno.test("version 2 and a lone dollar sign are accepted", async () => {
  const spec = await specOf(`version: "2.1"\n${web("    command: ['^a$', '$1 $(b)']")}`);
  assert.deepEqual(spec.TaskTemplate?.ContainerSpec?.Args, ["^a$", "$1 $(b)"]);
});

Deno.test("braces in a variable are text only by Compose's rules", async () => {
  const text = web("    environment: {A: '{{range .}}'}\n");
  await assert.rejects(specOf(text), /template/);
  await specOf(`${text}x-fleet-rules: compose`);
});

Deno.test("a diff names an added setting by its key in the file", async () => {
  const before = await specOf(web(""));
  for (
    const line of ["shm_size: 1m", "security_opt: [no-new-privileges]", "pid: host", "gpus: all"]
  ) {
    const changes = specDifferences(before, await specOf(web(`    ${line}`)));
    assert.deepEqual(changes.map(({ field }) => composeNameOf(field)), [line.split(":")[0]]);
  }
});

Deno.test("pull_policy decides whether a deployment asks the registry", async () => {
  for (
    const [policy, asked, asks] of [
      ["always", "as-compose", true],
      ["build", "as-compose", false],
      ["missing", "always", false],
    ] as const
  ) {
    const desired = desiredStack("s", (await load(web(`    pull_policy: ${policy}`))).file);
    const { services } = planStack(desired, {
      services: [{ ID: "a", Version: { Index: 1 }, Spec: desired.services[0]!, tasks: 1 }],
      networks: new Set(),
      networkNames: new Map(),
      files: new Map(),
      fileIds: new Map(),
    }, asked);
    assert.equal(services[0]!.resolveImage, asks, policy);
  }
});
