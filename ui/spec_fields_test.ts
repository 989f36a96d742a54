import assert from "node:assert/strict";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { fieldsOf, withFields } from "./spec_fields.ts";

const DIGEST = `@sha256:${"0".repeat(64)}`;
const SPEC: ServiceSpec = {
  Name: "web",
  TaskTemplate: {
    ContainerSpec: {
      Image: `nginx:1.27${DIGEST}`,
      Env: ["A=1", "B=x y"],
      Mounts: [
        { Type: "volume", Source: "data", Target: "/data", VolumeOptions: { NoCopy: true } },
        { Type: "bind", Source: "/srv", Target: "/srv", ReadOnly: true },
        { Type: "tmpfs", Target: "/run", TmpfsOptions: { SizeBytes: 5 } },
      ],
    },
    Resources: { Limits: { NanoCPUs: 5e8, MemoryBytes: 512 * 2 ** 20, Pids: 9 } },
  },
  EndpointSpec: {
    Mode: "vip",
    Ports: [{ Name: "http", Protocol: "tcp", TargetPort: 80, PublishedPort: 8080 }],
  },
};

Deno.test("a service's spec is shown as text fields, and unchanged fields change nothing", () => {
  const fields = fieldsOf(SPEC);
  assert.deepEqual(fields, {
    image: "nginx:1.27",
    env: "A=1\nB=x y",
    ports: "8080:80/tcp",
    mounts: "data:/data\n/srv:/srv:ro\ntmpfs:/run",
    cpuLimit: "0.5",
    memoryLimit: "512m",
    schedule: "",
    labels: "",
  });
  assert.deepEqual(withFields(SPEC, fields), SPEC);
});

Deno.test("a changed line changes its entry, and the others keep their options", () => {
  const fields = fieldsOf(SPEC);
  const next = withFields(SPEC, {
    ...fields,
    image: "nginx:1.28",
    ports: `${fields.ports}\n53/udp host`,
    mounts: "data:/data\n/other",
    cpuLimit: "",
    memoryLimit: "1g",
  });
  assert.equal(next.TaskTemplate?.ContainerSpec?.Image, "nginx:1.28");
  assert.deepEqual(next.TaskTemplate?.ContainerSpec?.Mounts, [
    SPEC.TaskTemplate!.ContainerSpec!.Mounts![0],
    { Type: "volume", Target: "/other" },
  ]);
  assert.deepEqual(next.EndpointSpec?.Ports, [
    SPEC.EndpointSpec!.Ports![0],
    { Protocol: "udp", TargetPort: 53, PublishMode: "host" },
  ]);
  assert.deepEqual(next.TaskTemplate?.Resources?.Limits, {
    NanoCPUs: 0,
    MemoryBytes: 2 ** 30,
    Pids: 9,
  });
});

Deno.test("the error for an invalid line shows the right form", () => {
  const fields = fieldsOf(SPEC);
  const bad: Partial<typeof fields>[] = [
    { image: " " },
    { env: "A=1\n=2" },
    { ports: "80:x" },
    { ports: "70000:80" },
    { mounts: "data:var" },
    { cpuLimit: "many" },
    { memoryLimit: "5 apples" },
  ];
  for (const change of bad) {
    assert.throws(() => withFields(SPEC, { ...fields, ...change }), /write it like/);
  }
});

Deno.test("an edit keeps what its lines do not show: drivers of volumes, and variables of several lines", () => {
  const DriverConfig = { Name: "local", Options: { type: "nfs" } };
  const container = {
    Image: "nginx",
    Env: ["KEY=-----BEGIN\nabc\n-----END\n", "A=1"],
    Mounts: [{ Type: "volume", Source: "data", Target: "/data", VolumeOptions: { DriverConfig } }],
  };
  const spec = { TaskTemplate: { ContainerSpec: container } };
  const fields = fieldsOf(spec);
  assert.deepEqual(withFields(spec, fields), spec);
  const next = withFields(spec, { ...fields, env: "A=2", mounts: "data:/data:ro" });
  assert.deepEqual(next.TaskTemplate?.ContainerSpec?.Env, ["A=2", container.Env[0]]);
  assert.deepEqual(next.TaskTemplate?.ContainerSpec?.Mounts, [
    { ...container.Mounts[0], ReadOnly: true },
  ]);
});

Deno.test("spaces around the value of an unchanged variable or label stay", () => {
  const spec = {
    Labels: { prompt: "a ", "a name": "x", other: "1" },
    TaskTemplate: { ContainerSpec: { Image: "nginx", Env: ["PS1=$ ", "A=1", "MY NAME=x"] } },
  };
  const fields = fieldsOf(spec);
  const next = withFields(spec, {
    ...fields,
    env: fields.env.replace("A=1", " A=2 "),
    labels: fields.labels.replace("other=1", "other=2"),
  });
  assert.deepEqual(next.TaskTemplate?.ContainerSpec?.Env, ["PS1=$ ", "A=2", "MY NAME=x"]);
  assert.deepEqual(next.Labels, { prompt: "a ", "a name": "x", other: "2" });
});

Deno.test("an edit changes the user's labels, and keeps those of clients", () => {
  const stack = "com.docker.stack.namespace";
  const spec = { ...SPEC, Labels: { [stack]: "shop", a: "1", "fleet.schedule": "@daily" } };
  const fields = fieldsOf(spec);
  assert.deepEqual([fields.schedule, fields.labels], ["@daily", "a=1"]);
  const next = (more: object) => withFields(spec, { ...fields, ...more }).Labels;
  assert.deepEqual(next({ labels: "b=x=y\nc" }), {
    ...{ [stack]: "shop", b: "x=y", c: "" },
    "fleet.schedule": "@daily",
  });
  assert.deepEqual(next({ schedule: "" }), { [stack]: "shop", a: "1" });
  assert.throws(() => next({ labels: "a b" }), /is not a label/);
});

Deno.test("a mount at another path keeps its options, and a second mount of a volume its driver", () => {
  const DriverConfig = { Name: "local", Options: { type: "nfs" } };
  const volume = { Type: "volume", Source: "data" };
  const Mounts = [
    { ...volume, Target: "/a", VolumeOptions: { DriverConfig, Subpath: "a" } },
    { ...volume, Target: "/b", VolumeOptions: { DriverConfig, Subpath: "b" } },
    { Type: "bind", Source: "/", Target: "/host", BindOptions: { Propagation: "rslave" } },
  ];
  const spec = { TaskTemplate: { ContainerSpec: { Image: "nginx", Mounts } } };
  const edit = (mounts: string) =>
    withFields(spec, { ...fieldsOf(spec), mounts }).TaskTemplate?.ContainerSpec?.Mounts;
  assert.deepEqual(edit("data:/c\ndata:/a:ro\n/:/rootfs\ndata:/d"), [
    { ...Mounts[1], Target: "/c" },
    { ...Mounts[0], ReadOnly: true },
    { ...Mounts[2], Target: "/rootfs" },
    { ...volume, Target: "/d", VolumeOptions: { DriverConfig } },
  ]);
});
