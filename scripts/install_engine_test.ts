/** What install.sh does about Docker Engine. Package managers and engines are stand-ins. */
import assert from "node:assert/strict";
import { checkEngine } from "@/src/adapters/docker/executor.ts";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { UNFIT_ENGINES, type UnfitEngine } from "@/src/model/nodes/unfit_engines.ts";
import { withFunctions } from "@/tests/support/install_functions.ts";

const DOCKER = { ServerVersion: "28.5.2", DockerRootDir: "/var/lib/docker" };
/** The fields of `GET /info` that tell these engines apart. */
const ENGINES: readonly (readonly [UnfitEngine | undefined, object])[] = [
  ["podman", { BuildahVersion: "1.28.2", SecurityOptions: ["name=rootless"] }],
  ["snap", { DockerRootDir: "/var/snap/docker/common/var-lib-docker" }],
  ["snap", { OperatingSystem: "Ubuntu Core 22" }],
  ["rootless", { SecurityOptions: ["name=seccomp,profile=builtin", "name=rootless"] }],
  ["desktop", { OperatingSystem: "Docker Desktop" }],
  [undefined, { SecurityOptions: ["name=selinux", "name=userns"], LiveRestoreEnabled: true }],
];

/** Runs `script` on a machine with systemd, where the engine answers once `$work/info` exists. */
async function onMachine(script: string, files: Readonly<Record<string, string>> = {}) {
  const work = await Deno.makeTempDir();
  try {
    const fleet =
      `#!/bin/sh\ncat ${work}/info 2>/dev/null || { echo "error: silence" >&2; exit 1; }`;
    for (const [name, text] of Object.entries({ fleet, ...files })) {
      await Deno.writeTextFile(`${work}/${name}`, text, { mode: 0o755 });
    }
    return await withFunctions(
      `work=${work} init=systemd before='' START_SECONDS=1 distribution_ids=debian packager=none
DEFAULTS=$work/defaults ENGINE_SOCKET=$work/sock SNAP_DOCKER=$work/snap ENGINE_REPO=$work/repo
SUDOERS=$work/sudoers SUDO_BIN=$work/sbin-fleet
have() { [ -e "$work/$1" ]; }
systemctl() { :; }
fetch() { echo "from $1" >"$2"; }
${script}`,
      { PATH: `${work}:${Deno.env.get("PATH")}` },
    );
  } finally {
    await Deno.remove(work, { recursive: true });
  }
}
const INSTALL = "check_engine; docker_engine; wait_for_engine";
const refusal = (kind: UnfitEngine) => Object.values(UNFIT_ENGINES[kind]).join(": ");

Deno.test("install.sh and init refuse the same engines, in the same words", async () => {
  for (const [kind, fields] of ENGINES) {
    const info = JSON.stringify({ ...DOCKER, ...fields });
    const { code, stderr } = await onMachine(INSTALL, { info });
    assert.deepEqual([code, stderr], kind ? [1, `error: ${refusal(kind)}\n`] : [0, ""]);
    const engine = { socket: "/s", request: () => Promise.resolve(new Response(info)) };
    const checked = checkEngine(engine as unknown as EngineApi);
    await (kind ? assert.rejects(checked, { message: refusal(kind) }) : checked);
  }
});

Deno.test("a stopped snap or Podman is named too, and neither prevents an upgrade", async () => {
  const docker = "#!/bin/sh\necho podman version 4.3.1";
  for (const [kind, files] of [["snap", { snap: "" }], ["podman", { docker }]] as const) {
    assert.equal(
      (await onMachine(`yes=yes; ${INSTALL}`, files)).stderr,
      `error: ${refusal(kind)}\n`,
    );
    const { code, stderr } = await onMachine(
      `yes=yes before=old; ${INSTALL}; warn_of_engine`,
      files,
    );
    assert.deepEqual([code, stderr], [0, `warning: ${refusal(kind)}\n`]);
  }
});

Deno.test("Red Hat's systems get Docker Engine and buildx from Docker's repository", async () => {
  const install = async (ids: string) => {
    const { code, stdout, stderr } = await onMachine(`distribution_ids='${ids}' packager=dnf yes=yes
dnf() { shift 3; echo "$*"; echo '${JSON.stringify(DOCKER)}' >"$work/info"; }
${INSTALL}; cat "$ENGINE_REPO" 2>/dev/null || true`);
    assert.equal(code, 0, stderr);
    return stdout;
  };
  for (const id of ["almalinux rhel centos fedora", "rocky rhel centos fedora", "rhel fedora"]) {
    assert.match(
      await install(id),
      /^docker-ce docker-ce-cli containerd.io\ndocker-buildx-plugin\nDocker Engine 28.5.2 answers.\n.*\/linux\/rhel\/docker-ce.repo$/m,
    );
  }
  assert.match(await install("centos rhel fedora"), /\/linux\/centos\//);
  assert.match(await install("fedora"), /^moby-engine\ndocker-buildx\n[^/]*$/m);
  assert.match(await install("amzn centos rhel fedora"), /^docker\n[^/]*$/m);
});

Deno.test("apt installs Docker's client and buildx where they are separate packages", async () => {
  const install = async (known: string) =>
    (await onMachine(`packager=apt-get yes=yes; docker_engine; cat "$work/log"`, {
      "apt-cache": `#!/bin/sh\ncase $2 in ${known}) echo "Package: $2" ;; esac`,
      "apt-get": `#!/bin/sh\necho "$*" | sed -n 's/.*recommends //p' >>"$(dirname "$0")/log"`,
    })).stdout.split("\n").slice(1, -1);
  assert.deepEqual(await install("none"), ["docker.io"]);
  assert.deepEqual(await install("docker-buildx"), ["docker.io", "docker-buildx"]);
  assert.deepEqual(await install("docker-*"), ["docker.io docker-cli", "docker-buildx"]);
});

Deno.test("an installation succeeds without an engine's answer only if it was told to", async () => {
  const silent = await onMachine(`packager=pacman yes=yes; pacman() { :; }; ${INSTALL}`);
  assert.equal(silent.code, 1);
  assert.match(silent.stderr, /^error: Docker Engine does not answer .*silence.*journalctl/);
  const unasked = await onMachine(INSTALL);
  assert.equal(unasked.code, 1);
  assert.match(unasked.stderr, /--with-docker.*--without-docker/);
  for (const told of ["docker=no", "start=''", "init=none"]) {
    const { code, stderr } = await onMachine(`${told}; ${INSTALL}; warn_of_engine`);
    assert.equal(code, 0, stderr);
    assert.match(stderr, /^warning: no Docker Engine answers/);
  }
});

Deno.test("an upgrade neither starts a stopped engine nor connects to its socket", async () => {
  const { code, stdout, stderr } = await onMachine(
    `before=old
systemctl() { case $* in is-active*.socket) ;; is-active*) return 3 ;; *) echo "$*" >>"$work/log" ;; esac; }
${INSTALL}; warn_of_engine; cat "$work/log"`,
    { dockerd: "", log: "", fleet: '#!/bin/sh\necho connected >>"$(dirname "$0")/log"; exit 1' },
  );
  assert.deepEqual([code, stdout], [0, ""]);
  assert.match(stderr, /^warning: Docker Engine is stopped: .*systemctl start docker/);
});

Deno.test("a bad source of apt is shown, and the packages of the others are installed", async () => {
  const apt = `#!/bin/sh
case "$*" in
  *update*) echo "E: The repository 'old' has no Release file." >&2; exit 100 ;;
  *restic*) echo "E: Unable to locate package restic" >&2; exit 100 ;;
esac
for last; do :; done; echo "$last" >>"$(dirname "$0")/installed"`;
  const { stdout, stderr } = await onMachine(
    `missing_packages() { echo nftables restic; }; packager=apt-get; tools; cat "$work/installed"`,
    { "apt-get": apt },
  );
  assert.match(stdout, /^nftables$/m);
  assert.equal(stderr.match(/no Release file/g)?.length, 1, stderr);
  assert.match(stderr, /Unable to locate package restic\n.*could not install restic: /);
});

Deno.test("sudo finds fleet even if its secure_path lacks /usr/local/bin", async () => {
  const script =
    `PREFIX=/usr/local BIN=/bin/echo; sudo_path; "$SUDO_BIN" a 'b c' 2>/dev/null || echo none
remove_sudo_path; ls "$SUDO_BIN"`;
  const run = async (path: string, more = {}) =>
    (await onMachine(script, { sudoers: `Defaults    secure_path = ${path}\n`, ...more })).stdout;
  assert.equal(await run("/sbin:/bin:/usr/sbin:/usr/bin"), "a b c\n");
  assert.equal(await run('"/usr/local/sbin:/usr/local/bin:/usr/sbin"'), "none\n");
  assert.match(
    await run("/usr/sbin", { "sbin-fleet": "#!/bin/sh\necho other" }),
    /^other\n.*fleet\n$/,
  );
});
