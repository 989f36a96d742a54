/** Container settings and devices of compose files, as the containers see them on Engine 28. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { withFleetLab } from "../support/fleet_lab.ts";

const BASE = `x-base: &base
  image: busybox:latest
  pull_policy: never
  command: [sleep, "9999"]
  stop_grace_period: 0s
services:
`;

const SETTINGS = `version: "2.4"
x-fleet-rules: compose
${BASE}
  app:
    <<: *base
    annotations: {a: b}
    cgroup: private
    cpu_shares: 512
    cpus: 0.5
    cpuset: "0"
    domainname: example.test
    entrypoint: []
    environment: {TEXT: "{{.Name}} 5$"}
    expose: [81-82/udp]
    mem_limit: 64m
    mem_reservation: 32m
    pids_limit: 50
    platform: ${Deno.build.arch}
    runtime: runc
    security_opt: ["no-new-privileges:true", "seccomp:calls.json"]
    shm_size: 256m
    tmpfs: ["/cache:uid=1000,exec"]
    volumes: [notes:/notes]
    post_start:
      - {command: sh -c 'echo $$A $$(id -u) > made', user: "1000", working_dir: /cache, environment: [A=hi]}
    pre_stop: [{command: touch /notes/bye}, {command: "false"}]
    deploy: {restart_policy: {window: 0s}}
volumes: {notes: }
`;

const DEVICES = `${BASE}
  named: {<<: *base, devices: [example.com/zero=one], deploy: {replicas: 2}}
  reserved:
    <<: *base
    deploy:
      resources: {reservations: {devices: [{driver: cdi, device_ids: [example.com/zero=one], capabilities: [gpu]}]}}
  plain:
    <<: *base
    devices: ["/dev/zero:/dev/extra"]
    device_cgroup_rules: ["c 1:5 r"]
    post_start: [{command: "true", privileged: true}]
  host:
    <<: *base
    cpu_period: 50ms
    cpu_quota: 25000
    mem_limit: 64m
    memswap_limit: -1
    security_opt: [systempaths=unconfined, "apparmor:unconfined", "label:disable"]
    userns_mode: host
    uts: host
  optional: {<<: *base, privileged: true, devices: [/dev/ttyUSB77]}
  stick: {<<: *base, devices: [/dev/ttyUSB77]}
  model: {<<: *base, gpus: [{driver: nvidia, count: 64}]}
`;

const CDI = {
  cdiVersion: "0.6.0",
  kind: "example.com/zero",
  devices: [{
    name: "one",
    containerEdits: { deviceNodes: [{ path: "/dev/extra", hostPath: "/dev/zero" }] },
  }],
};
const PROFILE = {
  defaultAction: "SCMP_ACT_ALLOW",
  syscalls: [{ names: ["mkdir", "mkdirat"], action: "SCMP_ACT_ERRNO" }],
};

Deno.test("containers get the settings and devices of their compose file", async (t) => {
  await withFleetLab("settings", 2, async (lab) => {
    const describe = 'mkdir -p /etc/cdi && echo "$0" >/etc/cdi/zero.json';
    await lab.host("h2").exec(["sh", "-c", describe, JSON.stringify(CDI)]);
    await lab.form();
    const { folder } = lab.host("h1").layout;
    await Deno.writeTextFile(`${folder}/calls.json`, JSON.stringify(PROFILE));
    const deploy = async (text: string, ...args: string[]): Promise<string> => {
      await Deno.writeTextFile(`${folder}/a.yml`, text);
      return await lab.fleet("h1", "stack", "deploy", "-c", `${folder}/a.yml`, ...args);
    };
    const inside = async (service: string, script: string): Promise<string> => {
      const { host, id } = (await lab.containers(service))[0]!;
      return (await lab.docker(host, "exec", id, "sh", "-c", script)).trim();
    };
    const says = (service: string, text: string): Promise<unknown> =>
      until(
        text,
        async () => (await lab.tasks(service)).some(({ Status }) => Status.Err?.includes(text)),
      );

    await t.step("settings act on the container", async () => {
      await deploy(SETTINGS, "s");
      for (
        const [script, expected] of [
          ["grep NoNewPrivs /proc/1/status", /1$/],
          ["mkdir /a 2>&1 || true", /not permitted/],
          ["df -k /dev/shm", /262144/],
          ["stat -c %u /cache; cat /cache/made", /^1000\nhi 1000$/],
          ["cat /proc/sys/kernel/domainname", /^example\.test$/],
          ["echo $TEXT", /^\{\{\.Name\}\} 5\$$/],
        ] as const
      ) assert.match(await inside("s_app", script), expected);
      const { host, id } = (await lab.containers("s_app"))[0]!;
      assert.partialDeepStrictEqual(JSON.parse(await lab.docker(host, "inspect", id))[0], {
        Config: { ExposedPorts: { "81/udp": {}, "82/udp": {} } },
        HostConfig: {
          Annotations: { a: "b" },
          CgroupnsMode: "private",
          CpuShares: 512,
          CpusetCpus: "0",
          Memory: 64 << 20,
          MemoryReservation: 32 << 20,
          NanoCpus: 5e8,
          PidsLimit: 50,
        },
      });
      assert.match(await deploy(SETTINGS, "--dry-run", "s"), /s_app: no change/);
      assert.match(await lab.fleet("h1", "service", "inspect", "s_app"), /"Window": 0/);
    });

    await t.step(
      "Docker's client keeps a setting, and a failing pre_stop does not stop an update",
      async () => {
        const [before] = await lab.running("s_app");
        await lab.docker("h1", "service", "update", "-d", "--force", "--no-resolve-image", "s_app");
        await until(
          "a new task",
          async () => (await lab.running("s_app")).some(({ ID }) => ID !== before!.ID),
        );
        assert.match(await inside("s_app", "ls /notes; df -k /dev/shm"), /bye[^]*262144/);
      },
    );

    await t.step("a failing post_start shows in its task", async () => {
      await lab.tryWith("h1", ["secret", "create", "pin", "-"], "864213\n");
      const said = await deploy(
        `x-fleet-rules: compose
${BASE}
  hook:
    <<: *base
    secrets: [pin]
    environment: {DB_PASSWORD: hunter2}
    post_start: [{command: "sh -c 'echo oh $$DB_PASSWORD, $$(cat /run/secrets/pin); exit 3'"}]
secrets: {pin: {external: true}}`,
        "-d",
        "f",
      );
      assert.doesNotMatch(said, /Pulling/);
      await says("f_hook", "post_start hook 1 exited with code 3: oh (hidden), (hidden)");
      await lab.fleet("h1", "service", "rm", "f_hook");
    });

    await t.step("tasks go to the node with their device at the first try, or wait", async () => {
      await assert.rejects(
        deploy(DEVICES, "d"),
        /d_named.*d_stick.*policy set --privileged --devices/,
      );
      await lab.fleet("h1", "policy", "set", "--devices", "--privileged");
      await deploy(DEVICES, "-d", "d");
      for (const [service, count] of [["d_named", 2], ["d_reserved", 1], ["d_plain", 1]] as const) {
        await lab.converged(service, count, 60_000);
        assert.equal((await lab.tasks(service)).length, count);
        assert.equal(await inside(service, "head -c 3 /dev/extra | wc -c"), "3");
      }
      assert.deepEqual((await lab.containers("d_named")).map(({ host }) => host), ["h2", "h2"]);
      await lab.converged("d_optional", 1, 60_000);
      await lab.converged("d_host", 1, 60_000);
      const { host, id } = (await lab.containers("d_host"))[0]!;
      assert.equal(await inside("d_host", "hostname; grep /proc/sys /proc/mounts || true"), host);
      assert.partialDeepStrictEqual(
        JSON.parse(await lab.docker(host, "inspect", id))[0].HostConfig,
        { CpuPeriod: 50_000, CpuQuota: 25_000, MemorySwap: -1, UsernsMode: "host" },
      );
      await says("d_stick", "2 nodes lack the device /dev/ttyUSB77");
      await says("d_model", "2 nodes lack 64 GPUs of nvidia");
    });
  });
});
