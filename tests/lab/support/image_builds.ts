/** Steps of `images_test.ts` that build with BuildKit. h1 is a manager, and h2 a worker. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { dirname } from "node:path";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { BINARY, type FleetLab } from "./fleet_lab.ts";
import { ownClient } from "./own_client.ts";
import { withSshd } from "./sshd.ts";

const REGISTRY = "127.0.0.1:2378";
const PLATFORMS = "linux/arm64,linux/amd64";
const FILES = {
  // The Dockerfile has no RUN step, so building for other platforms needs no emulator.
  "Dockerfile": `FROM scratch
ARG TARGETARCH
COPY busybox /
LABEL arch=$TARGETARCH
CMD ["/busybox", "sleep", "100000"]
`,
  "stages": `FROM busybox:latest AS first
RUN --mount=type=secret,id=file --mount=type=secret,id=variable cat /run/secrets/* >/seen
FROM first
RUN false
`,
  "compose.yaml": `services:
  both:
    build: { context: ., platforms: [${PLATFORMS}] }
    stop_grace_period: 0s
    deploy: { mode: global }
  staged:
    build: { context: ., dockerfile: stages, target: first, secrets: [file, variable] }
    deploy: { replicas: 0 }
secrets:
  file: { file: secret.txt }
  variable: { environment: WORD }
`,
  "far.yaml": "services: { web: { build: ., deploy: { replicas: 0 } } }\n",
  "secret.txt": "one ",
  ".env": "WORD=two\n",
};

async function shell(host: LabHost, folder: string, line: string): Promise<string> {
  const { code, stdout, stderr } = await host.exec(["sh", "-ec", `cd ${folder}; ${line}`], {
    env: { DOCKER_CONFIG: folder },
    timeoutMs: 120_000,
  });
  assert.equal(code, 0, stderr);
  return stdout;
}

/** Writes the sources. Returns whether the host's engine has the containerd image store. */
async function prepare(host: LabHost, folder: string): Promise<boolean> {
  await Deno.mkdir(folder);
  for (const [name, text] of Object.entries(FILES)) {
    await Deno.writeTextFile(`${folder}/${name}`, text);
  }
  await shell(host, folder, 'cp "$(command -v busybox)" .');
  // As a side effect, `ownClient` writes the client's config file, which tells the client where to
  // find buildx.
  const status = await ownClient(host, folder, "info", "--format", "{{.DriverStatus}}");
  return status.includes("io.containerd.snapshotter");
}

export async function buildsWithOptions(lab: FleetLab, folder: string): Promise<void> {
  const host = lab.host("h1");
  const keepsSeveral = await prepare(host, folder);
  const typed = (line: string) => shell(host, folder, line);
  // fleet must use the engine's own builder, even if the user has selected a different one.
  await typed("BUILDX_BUILDER=other fleet stack deploy -d -c compose.yaml options");
  assert.equal(await typed(`docker run --rm ${REGISTRY}/options/staged cat /seen`), "one two");
  await lab.converged("options_both", lab.lab.hosts.length);
  const format = "{{len .Spec.TaskTemplate.Placement.Platforms}}";
  const platforms = await lab.docker("h1", "service", "inspect", "-f", format, "options_both");
  assert.equal(Number(platforms), keepsSeveral ? 2 : 1);

  await withSshd(async ({ folder: ssh, port, path }) => {
    // All hosts share one file system, so an SSH server on h1 can reach h2's socket. The server
    // stops when the lab is removed.
    await typed(`mkdir -p /run/sshd; /usr/sbin/sshd -f ${ssh}/sshd_config`);
    await typed(`fleet node update --label-add fleet.ssh=root@127.0.0.1:${port} h2`);
    const programs = `PATH=${dirname(BINARY)}:${host.layout.engine}/bin:${path}`;
    const socket = `FLEET_REMOTE_SOCKET=${lab.host("h2").layout.fleetSocket}`;
    await typed(`${programs} ${socket} fleet stack deploy -d --build-on h2 -c far.yaml far`);
  });
  const has = async (name: string) =>
    (await lab.host(name).docker(["image", "inspect", `${REGISTRY}/far/web`])).code === 0;
  assert.deepEqual([await has("h1"), await has("h2")], [false, true]);
  await lab.fleet("h1", "service", "rm", "options_both", "options_staged", "far_web");
}

/**
 * Checks that a build on another machine reuses the layers that the cluster already stores. The
 * test simulates that machine by deleting the engine's image and build cache before each build.
 */
export async function reusesEarlierBuild(lab: FleetLab, folder: string): Promise<void> {
  const host = lab.host("h1");
  await prepare(host, folder);
  const version = await ownClient(host, folder, "version", "--format", "{{.Server.Version}}");
  if (parseInt(version) < 25) return;
  const deploy = async (lastLine: string) => {
    const noise = "RUN head -c 100 /dev/urandom >/noise";
    await Deno.writeTextFile(`${folder}/Dockerfile`, `FROM busybox:latest\n${noise}\n${lastLine}`);
    await ownClient(host, folder, "rmi", "--force", `${REGISTRY}/again/web`);
    await ownClient(host, folder, "builder", "prune", "--all", "--force");
    return await shell(host, folder, "fleet stack deploy -d -c far.yaml again");
  };
  await deploy("");
  assert.match(await deploy(""), /layers sent: 0,.*\n.* Built\nStack again is unchanged/);
  assert.match(
    await deploy("HEALTHCHECK CMD true"),
    /layers sent: 0,.*\n.* Built\nUpdating service/,
  );

  // Wrap `docker` in a script that points the tag at another image just before the build, as a
  // concurrent deployment could.
  const docker = `${host.layout.engine}/bin/docker`;
  const moveTag = `[ "$1" != build ] || fleet image push busybox:latest again/web`;
  await Deno.mkdir(`${folder}/bin`);
  await Deno.writeTextFile(`${folder}/bin/docker`, `#!/bin/sh\n${moveTag}\nexec ${docker} "$@"\n`, {
    mode: 0o755,
  });
  await shell(host, folder, "PATH=$PWD/bin:$PATH fleet stack deploy -d -c far.yaml again");
  const format = "{{.Spec.TaskTemplate.ContainerSpec.Image}}";
  const pinned = await lab.docker("h1", "service", "inspect", "-f", format, "again_web");
  await ownClient(host, folder, "run", "--rm", pinned.trim(), "test", "-e", "/noise");
  await lab.fleet("h1", "service", "rm", "again_web");
}

interface Descriptor {
  readonly digest: string;
  readonly platform?: { readonly architecture: string };
}

export async function keepsAttestations(lab: FleetLab, folder: string): Promise<void> {
  const host = lab.host("h1");
  // The engine's classic image store cannot hold a multi-platform index or attestations, so skip
  // this step unless the engine uses the containerd store.
  if (!await prepare(host, folder)) return;
  await ownClient(
    ...[host, folder, "buildx", "build", "--platform", PLATFORMS, "--provenance=true"] as const,
    ...["--metadata-file", "built.json", "--push", "--tag", `${REGISTRY}/attested:1`, "."],
  );
  const read = async (kind: string, digest: string, reference = digest) => {
    const url = `http://${REGISTRY}/v2/attested/${kind}/${reference}`;
    const text = await shell(host, folder, `curl -fsS ${url}`);
    assert.equal(`sha256:${createHash("sha256").update(text).digest("hex")}`, digest);
    return JSON.parse(text);
  };
  const built = JSON.parse(await Deno.readTextFile(`${folder}/built.json`));
  const parts: Descriptor[] =
    (await read("manifests", built["containerimage.digest"], "1")).manifests;
  const architectures = parts.map(({ platform }) => platform?.architecture);
  assert.deepEqual(architectures, ["arm64", "amd64", "unknown", "unknown"]);
  for (const { digest } of parts.slice(2)) {
    const [statement]: Descriptor[] = (await read("manifests", digest)).layers;
    assert.match((await read("blobs", statement!.digest)).predicateType, /provenance/);
  }
  const create = ["service", "create", "-d", "--name", "attested", "--mode", "global"];
  await lab.fleet("h1", ...create, "--stop-grace-period", "0s", `${REGISTRY}/attested:1`);
  await lab.converged("attested", lab.lab.hosts.length);
  await lab.fleet("h1", "service", "rm", "attested");
}
