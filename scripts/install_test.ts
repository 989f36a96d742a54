import assert from "node:assert/strict";
import { SERVICE_ENVIRONMENT, SERVICE_UMASK_TEXT } from "@/src/base/service_settings.ts";
import { fromRoot } from "./run.ts";
import { withFunctions } from "@/tests/support/install_functions.ts";

Deno.test("install.sh removes a Debian package with apt, and not only its data", async () => {
  const folder = await Deno.makeTempDir();
  try {
    const apt = '#!/bin/sh\necho "apt-get $*"\n';
    await Deno.writeTextFile(`${folder}/apt-get`, apt, { mode: 0o755 });
    // Use paths in the temporary folder, because fleet may be installed on this machine.
    const script = `is_package() { true; }
PACKAGED=${folder}/fleet BIN=${folder}/none UNIT=$BIN OPENRC=$BIN CACHE=$BIN STATE=$BIN DEFAULTS=$BIN
init=none
remove`;
    const env = { PATH: `${folder}:${Deno.env.get("PATH")}` };
    const plain = await withFunctions(script, env);
    assert.match(plain.stdout, /^apt-get remove .*fleet\n/, plain.stderr);
    const purged = await withFunctions(`purge=yes\n${script}`, env);
    assert.match(purged.stdout, /^apt-get purge .*fleet\n/, purged.stderr);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("install.sh takes an unsigned local file only on a machine without a release key", async () => {
  const folder = await Deno.makeTempDir();
  try {
    await Deno.writeTextFile(`${folder}/mine`, "#!/bin/sh\n");
    const script = `work=${folder} from=${folder}/mine KEYFILE=${folder}/key arch=x86_64; obtain`;
    const { code, stderr } = await withFunctions(script);
    assert.equal(code, 0, stderr);
    assert.match(stderr, /^warning: this machine has no release key/);
    await Deno.writeTextFile(`${folder}/key`, "a key");
    assert.match((await withFunctions(script)).stderr, /give --unsigned/);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("only a failed installation says that nothing was removed", async () => {
  const failed = "trap cleanup EXIT; exit 1";
  assert.match((await withFunctions(failed)).stderr, /^Nothing of an earlier installation/);
  const removal = await withFunctions(`uninstall=yes; ${failed}`);
  assert.equal(removal.stderr, "fleet may be removed only in part: run the same command again.\n");
});

Deno.test("a package that the distribution lacks does not keep install.sh from installing the others", async () => {
  // Red Hat's own repositories have no restic, and dnf installs nothing if one package is missing.
  const { code, stdout, stderr } = await withFunctions(
    `missing_packages() { printf '%s\\n' ipvsadm nftables restic; }
dnf() { case "$*" in *restic*) return 1 ;; *) echo "dnf $*" ;; esac; }
packager=dnf
tools`,
  );
  assert.equal(code, 0, stderr);
  assert.equal(
    stdout,
    "Installing ipvsadm nftables restic.\ndnf install -y -q ipvsadm\ndnf install -y -q nftables\n",
  );
  assert.match(stderr, /^warning: could not install restic: /);
});

Deno.test("a purge warns of a failed leave only on a machine that may be in a cluster", async () => {
  const folder = await Deno.makeTempDir();
  try {
    const script = `purge=yes STATE=${folder} DEFAULTS=${folder}/defaults; leave /bin/false`;
    const warning = async () => (await withFunctions(script)).stderr;
    assert.equal(await warning(), "");
    await Deno.writeTextFile(`${folder}/defaults`, "FLEET_DATA_DIR=/elsewhere\n");
    assert.match(await warning(), /could not leave its cluster/);
    await Deno.rename(`${folder}/defaults`, `${folder}/node.crt`);
    assert.match(await warning(), /could not leave its cluster/);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("the unit has the umask and the environment that labs give their agents", async () => {
  const lines = (await withFunctions("systemd_unit")).stdout.split("\n");
  const variables = Object.entries(SERVICE_ENVIRONMENT).map((pair) => pair.join("=")).join(" ");
  assert.deepEqual(lines.filter((line) => /^(UMask|Environment)=/.test(line)), [
    `Environment=${variables} FLEET_SUPERVISED=1`,
    `UMask=${SERVICE_UMASK_TEXT}`,
  ]);
});

Deno.test("the unit lets the agent restore the setuid and setgid bits of data", async () => {
  // `DynamicUser` turns `RestrictSUIDSGID` on.
  const { stdout } = await withFunctions("systemd_unit");
  assert.match(stdout, /^\[Service\]$/m);
  assert.doesNotMatch(stdout, /^(RestrictSUIDSGID|DynamicUser)=/m);
});

Deno.test("a start of the service does not start the engine", async () => {
  const { stdout } = await withFunctions("systemd_unit; openrc_script");
  assert.match(stdout, /^After=.*docker\.service/m);
  assert.doesNotMatch(
    stdout,
    /^(Wants|Requires|BindsTo|Upholds)=.*docker|^ *(want|need) .*docker/m,
  );
});

Deno.test("install.sh fails if the service's agent does not answer", async () => {
  const folder = await Deno.makeTempDir();
  try {
    const fleet = `#!/bin/sh\nexec ${Deno.execPath()} run -A --no-check ${
      fromRoot("main.ts")
    } "$@"\n`;
    await Deno.writeTextFile(`${folder}/fleet`, fleet, { mode: 0o755 });
    await Deno.writeTextFile(`${folder}/defaults`, `FLEET_SOCKET="${folder}/none.sock"\n`);
    const { code, stderr } = await withFunctions(
      `BIN=${folder}/fleet DEFAULTS=${folder}/defaults START_SECONDS=1; wait_for_agent`,
    );
    assert.equal(code, 1);
    assert.match(stderr, /^error: fleet is installed, but its service does not answer/);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("install.sh installs wireguard-go only for a kernel without WireGuard", async () => {
  const installed = async (modprobe: string): Promise<string> => {
    const script = `have() { false; }; modprobe() { ${modprobe}; }; dnf() { echo "$*"; }
packager=dnf MODULES=/nonexistent; userspace_wireguard`;
    return (await withFunctions(script)).stdout;
  };
  assert.match(await installed("false"), /^install -y -q wireguard-go$/m);
  assert.equal(await installed("true"), "");
});
