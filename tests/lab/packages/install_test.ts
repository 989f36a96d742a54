/** Tests install.sh on a machine that has only Debian's base system installed. */
import assert from "node:assert/strict";
import { capture, type Output } from "@/src/adapters/lab_hosts/process.ts";
import { programsOf } from "@/src/base/programs.ts";
import { layOutRelease } from "@/scripts/release.ts";
import { fromRoot } from "@/scripts/run.ts";
import { DebianMachine } from "../support/debian_machine.ts";
import { BINARY } from "../support/fleet_lab.ts";
import { releaseKeys } from "../../support/release_keys.ts";

const ARCH = Deno.build.arch;
const KEYS = releaseKeys();
/** A small script that stands in for fleet, because these tests only check install.sh. */
const standIn = (version: string) =>
  `#!/bin/sh
case $1 in
  --version) echo "fleet version ${version}, a stand-in" ;;
  completion) echo "complete fleet" ;;
  man) echo page >"$3/fleet.1" ;;
  *) exit 1 ;;
esac
`;

interface Site {
  readonly url: string;
  readonly folder: string;
  /** Downloads to cut short: maps a path to the number of bytes sent before the download fails. */
  readonly broken: Map<string, number>;
}

async function withSite(run: (site: Site) => Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "fleet-releases-" });
  const broken = new Map<string, number>();
  const server = Deno.serve(
    {
      hostname: "127.0.0.1",
      port: 0,
      onListen: () => {},
      onError: () => new Response(null, { status: 500 }),
    },
    async (request) => {
      const { pathname } = new URL(request.url);
      const bytes = await Deno.readFile(folder + pathname).catch(() => undefined);
      if (!bytes) return new Response("not found", { status: 404 });
      const cut = broken.get(pathname);
      if (cut === undefined) return new Response(bytes);
      const body = new ReadableStream({
        start: (controller) => {
          controller.enqueue(bytes.subarray(0, cut));
          controller.error(new Error("the cable was pulled"));
        },
      });
      return new Response(body, { headers: { "content-length": `${bytes.length}` } });
    },
  );
  try {
    await run({ url: `http://127.0.0.1:${server.addr.port}`, folder, broken });
  } finally {
    await server.shutdown();
    await Deno.remove(folder, { recursive: true });
  }
}

async function release(site: Site, version: string, more: object = {}): Promise<void> {
  const executable = await Deno.makeTempFile();
  await Deno.writeTextFile(executable, standIn(version));
  await layOutRelease({
    output: site.folder,
    releases: site.url,
    version,
    executables: { [ARCH]: executable },
    ...KEYS,
    ...more,
  });
  await Deno.remove(executable);
}

function succeeded(output: Output): string {
  assert.equal(output.code, 0, `${output.stdout}${output.stderr}`);
  return output.stdout;
}

function failed(output: Output, sentence: RegExp, code = 1): void {
  assert.equal(output.code, code, `${output.stdout}${output.stderr}`);
  assert.match(output.stderr, sentence);
}

/** The command that a new user pastes. */
const paste = (site: Site, flags = "") => {
  const line = `curl -fsSL ${site.url}/channels/install.sh | sh`;
  return flags === "" ? line : `${line} -s -- ${flags}`;
};

Deno.test("install.sh is plain POSIX sh", async () => {
  const { code, stdout } = await capture(["shellcheck", "--shell=sh", fromRoot("install.sh")]);
  assert.equal(code, 0, stdout);
});

Deno.test("install.sh installs, upgrades and uninstalls fleet on a base system", async (t) => {
  const machine = await DebianMachine.create();
  try {
    await withSite(async (site) => {
      await release(site, "1.0.0");

      await t.step("a dry run shows the steps and changes nothing", async () => {
        succeeded(await machine.run("mkdir -p /usr/share/bash-completion/completions"));
        succeeded(await machine.run("apt-get install -y -qq --no-install-recommends openssl"));
        const said = succeeded(await machine.run(paste(site, "--dry-run")));
        for (
          const part of [
            /would run: apt-get install .*ipvsadm/,
            /would install: \/usr\/local/,
            /would write: \S*\/completions\/fleet$/m,
            /would write: \S*\/fleet\.1 /,
          ]
        ) {
          assert.match(said, part);
        }
        assert.match(said, /Nothing was changed\.\n$/);
        const left = await machine.run(
          "ls /usr/local/bin /usr/local/share/man/man1 /usr/share/bash-completion/completions /etc/default; grep fleet /etc/group",
        );
        assert.doesNotMatch(left.stdout, /fleet/);
      });

      await t.step("bad input is refused before anything happens", async () => {
        failed(await machine.run(paste(site, "--chanel beta")), /unknown flag --chanel/, 2);
        failed(await machine.run(paste(site, "--version '1;reboot'")), /is not a version/, 2);
        failed(await machine.run(paste(site, "--purge")), /--purge goes with --uninstall/, 2);
        failed(await machine.run(paste(site, "--channel beta")), /has no channel "beta"/);
        failed(await machine.run(paste(site, "--version 9.9.9")), /has no version 9\.9\.9/);
        failed(await machine.run(paste(site, "--from /nowhere")), /\/nowhere does not exist/);
        failed(
          await machine.run(
            `curl -fsSL ${site.url}/channels/install.sh >/i; su nobody -s /bin/sh -c 'sh /i'`,
          ),
          /run it as root/,
        );
      });

      await t.step("a damaged or incomplete download leaves nothing behind", async () => {
        const path = `/v1.0.0/fleet-linux-${ARCH}`;
        const good = await Deno.readTextFile(site.folder + path);
        await Deno.writeTextFile(site.folder + path, `${good}# and more\n`);
        failed(
          await machine.run(paste(site)),
          /fleet-linux-.* is damaged or not what was released/,
        );
        await Deno.writeTextFile(site.folder + path, good);
        site.broken.set(path, 20);
        failed(await machine.run(paste(site)), /could not get /);
        site.broken.clear();
        // A truncated script does nothing, because only its last line starts the work.
        const script = await Deno.readTextFile(`${site.folder}/install.sh`);
        for (const share of [0.2, 0.5, 0.8, 0.99]) {
          await Deno.writeTextFile(
            `${site.folder}/cut.sh`,
            script.slice(0, Math.floor(script.length * share)),
          );
          await machine.run(`curl -fsSL ${site.url}/cut.sh | sh`);
        }
        const left = await machine.run(
          "ls -A /usr/local/bin /etc/default /tmp; grep fleet /etc/group",
        );
        assert.doesNotMatch(left.stdout, /fleet|tmp\./);
      });

      await t.step("curl | sh installs the tools, the group and the executable", async () => {
        const line = `curl -fsSL "$FLEET_RELEASES/channels/install.sh" | sh`;
        const source = `echo 'deb ${site.url}/gone old main' >/etc/apt/sources.list.d/gone.list`;
        succeeded(await machine.run(source));
        const output = await machine.run(line, { FLEET_RELEASES: site.url });
        const said = succeeded(output);
        assert.match(output.stderr, /^E: .*gone old Release[^]*no Docker Engine answers/m);
        assert.match(said, /Checksum: good\./);
        assert.match(said, /neither systemd nor OpenRC: have your supervisor run/);
        assert.match(said, /fleet init --advertise-addr ADDRESS/);
        const there = await machine.run(
          "fleet --version && grep ^fleet: /etc/group && stat -c %a /usr/local/bin/fleet",
        );
        assert.match(succeeded(there), /1\.0\.0, a stand-in\n.*\n755\n$/s);
        const programs = programsOf("agent").map(({ name }) => name);
        const lacking = `for p in ${
          programs.join(" ")
        }; do command -v $p >/dev/null || echo $p; done`;
        assert.equal(succeeded(await machine.run(lacking)), "");
      });

      await t.step(
        "a second run changes nothing, and an upgrade keeps the old file",
        async () => {
          assert.match(
            succeeded(await machine.run(paste(site))),
            /Up to date: fleet version 1\.0\.0/,
          );
          await release(site, "1.1.0");
          // Create the files that a failed `fleet upgrade` leaves behind.
          await machine.run("cd /usr/local/bin; echo 1.0.5 3 | tee fleet.trial >fleet.rolled-back");
          const said = succeeded(await machine.run(paste(site)));
          const notes = await machine.run("ls /usr/local/bin");
          assert.doesNotMatch(succeeded(notes), /fleet\.(trial|rolled-back)/);
          assert.match(
            said,
            /Upgraded: fleet version 1\.0\.0, a stand-in -> fleet version 1\.1\.0/,
          );
          const kept = await machine.run("/usr/local/bin/fleet.previous --version");
          assert.match(succeeded(kept), /1\.0\.0/);
          assert.match(
            succeeded(await machine.run(paste(site, "--version v1.0.0 --allow-downgrade"))),
            /1\.1\.0, a stand-in -> fleet version 1\.0\.0/,
          );
        },
      );

      await t.step("without a network, it installs from a file or a folder", async () => {
        await Deno.mkdir(machine.path("/media"), { recursive: true });
        await capture(["cp", "-r", site.folder, machine.path("/media/mirror")]);
        const script = "sh /media/mirror/install.sh --from";
        assert.match(succeeded(await machine.run(`${script} /media/mirror`)), /1\.1\.0/);
        const file = `/media/mirror/v1.0.0/fleet-linux-${ARCH}`;
        succeeded(await machine.run(`${script} ${file} --allow-downgrade`));
        // A user's own build has no signature.
        const own = "/media/own/fleet";
        await Deno.mkdir(machine.path("/media/own"));
        await Deno.copyFile(machine.path(file), machine.path(own));
        failed(await machine.run(`${script} ${own}`), /no \/media\/own\/RELEASE; give --unsigned/);
        const unchecked = await machine.run(`${script} ${own} --unsigned`);
        assert.match(succeeded(unchecked), /Up to date/);
        assert.doesNotMatch(unchecked.stderr, /sha256/);
        const url = `${site.url}/v1.0.0/fleet-linux-${ARCH}`;
        const fetched = await machine.run(`${script} ${url} --unsigned`);
        assert.match(succeeded(fetched), /Up to date/);
        assert.match(fetched.stderr, /there is no .*sha256 to check it with/);
        const wrong = `echo '${
          "0".repeat(64)
        }  fleet' > ${own}.sha256; ${script} ${own} --unsigned`;
        failed(await machine.run(wrong), /damaged or not what was released/);
      });

      await t.step(
        "only an executable signed for its version runs by default",
        async () => {
          const spy = "touch /ran; echo 'fleet version 1.2.0, a spy'";
          const refused = async (flags: string, sentence: RegExp) => {
            failed(await machine.run(paste(site, flags)), sentence);
            assert.equal((await machine.run("ls /ran")).stdout, "");
          };
          await release(site, "1.2.0");
          assert.match(
            succeeded(await machine.run(paste(site))),
            /Signature of fleet 1\.2\.0: good\./,
          );
          const folder = `${site.folder}/v1.2.0`;
          const signed = await Deno.readTextFile(`${folder}/RELEASE`);
          await Deno.writeTextFile(`${folder}/RELEASE`, `${signed}${"0".repeat(64)}  another\n`);
          await refused("", /signature of the release is not the release key's/);
          await Deno.writeTextFile(`${folder}/RELEASE`, signed);
          // Offer release 1.2.0, with its valid signature, under the name of 1.3.0.
          await Deno.rename(folder, `${site.folder}/v1.3.0`);
          await refused("--version 1.3.0", /signed as 1\.2\.0, not 1\.3\.0/);
          await refused("--version 1.1.0", /1\.1\.0 is older than 1\.2\.0, .*--allow-downgrade/);
          await Deno.remove(`${site.folder}/v1.3.0`, { recursive: true });
          await release(site, "1.2.0", { key: undefined });
          await Deno.writeTextFile(`${folder}/fleet-linux-${ARCH}`, `#!/bin/sh\n${spy}\n`);
          await refused("", /the release is not signed: .*give --unsigned/);
          await release(site, "1.2.0", { key: undefined, publicKey: undefined });
          await refused("", /knows no release key, .*give --unsigned/);
          succeeded(await machine.run(paste(site, "--unsigned")));
          await release(site, "1.2.0");
        },
      );

      const mirror =
        "sh /media/mirror/install.sh --from /media/mirror --version 1.1.0 --allow-downgrade --no-start";
      await t.step("an interrupted installation removes the files that it created", async () => {
        // Installs a fake `systemctl` that runs `then` on `daemon-reload`, either to interrupt
        // install.sh like Ctrl-C or to fail.
        const bin = machine.path("/usr/local/bin");
        const systemctl = (then: string) =>
          Deno.writeTextFile(
            `${bin}/systemctl`,
            `#!/bin/sh\n[ "$1" = daemon-reload ] || exit 0\n${then}\n`,
            { mode: 0o755 },
          );
        const script = `mkdir -p /run/systemd/system; ${mirror}`;
        const look = "cd /; ls usr/local/bin etc/systemd/system etc/default; fleet --version; true";
        const before = succeeded(await machine.run(look));
        await systemctl("kill -INT $PPID");
        const interrupted = await machine.run(script);
        assert.equal(interrupted.code, 130, interrupted.stdout + interrupted.stderr);
        await Deno.remove(`${bin}/systemctl`);
        assert.equal(
          succeeded(await machine.run(look)).replace("fleet.previous\n", ""),
          before.replace("fleet.previous\n", ""),
        );
        succeeded(await machine.run(paste(site, "--uninstall --purge")));
        const nothing = succeeded(await machine.run(look));
        assert.doesNotMatch(nothing, /fleet/);
        await systemctl("exit 1");
        failed(await machine.run(script), /Nothing of an earlier installation was removed/);
        await Deno.remove(`${bin}/systemctl`);
        assert.equal(succeeded(await machine.run(look)), nothing);
        const groups = await Deno.readTextFile(machine.path("/etc/group"));
        assert.doesNotMatch(groups, /^fleet:/m);
      });

      await t.step("a temporary folder in which no program may run is not used", async () => {
        const said = await machine.run(`mount -t tmpfs -o noexec tmpfs /tmp; ${mirror}`);
        assert.match(succeeded(said), /Installed: fleet version 1\.1\.0/);
        const left = await machine.run("ls -A /usr/local/bin");
        assert.doesNotMatch(left.stdout, /\.fleet/);
      });

      await t.step(
        "a machine that cannot run fleet is refused before a download",
        async () => {
          const shim = (name: string, script: string) =>
            Deno.writeTextFile(
              machine.path(`/usr/local/bin/${name}`),
              `#!/bin/sh\n${script}\n`,
              { mode: 0o755 },
            );
          await shim("uname", "[ $1 = -s ] && echo Linux || echo aarch64");
          await shim("getconf", "[ $1 = PAGESIZE ] && echo 16384 || echo 64");
          // A Raspberry Pi 5 has pages of 16 KB, and is not refused.
          assert.equal(
            succeeded(await machine.run("sh /media/mirror/install.sh --print trouble")),
            "",
          );
          await shim("uname", "[ $1 = -s ] && echo Linux || echo armv7l");
          failed(await machine.run(mirror), /^error: .*32-bit ARM: .*64-bit Raspberry Pi OS\n/);
          for (const name of ["uname", "getconf"]) {
            await Deno.remove(machine.path(`/usr/local/bin/${name}`));
          }
        },
      );

      await t.step("the service files are those of the service manager", async () => {
        // Fake service managers that record their calls. The tests in `tests/vm` use real ones.
        const note = '#!/bin/sh\necho "$0 $*" >> /notes\n';
        for (const name of ["systemctl", "rc-service", "rc-update"]) {
          await Deno.writeTextFile(machine.path(`/usr/local/bin/${name}`), note, { mode: 0o755 });
        }
        const file = `/media/mirror/v1.1.0/fleet-linux-${ARCH}`;
        const script = `sh /media/mirror/install.sh --from ${file} --allow-downgrade --no-start`;
        succeeded(await machine.run(`mkdir -p /run/systemd/system; ${script}`));
        const unit = await Deno.readTextFile(machine.path("/etc/systemd/system/fleet.service"));
        assert.match(unit, /^ExecStart=\/usr\/local\/bin\/fleet agent$/m);
        assert.match(unit, /^\[Unit\]$[^[]*^StartLimitIntervalSec=0$/m);
        succeeded(await machine.run(script));
        const openrc = await Deno.readTextFile(machine.path("/etc/init.d/fleet"));
        assert.match(openrc, /^supervisor=supervise-daemon$/m);
        assert.match(succeeded(await machine.run("cat /notes")), /systemctl daemon-reload/);
        assert.doesNotMatch(succeeded(await machine.run("cat /notes")), /enable|restart/);
      });

      await t.step("--uninstall keeps the data, and --purge removes it", async () => {
        succeeded(
          await machine.run("mkdir -p /var/lib/fleet && echo keep > /var/lib/fleet/raft.db"),
        );
        for (const flags of ["--uninstall --dry-run", "--uninstall --purge --dry-run"]) {
          // A stale lock file: no process has this PID.
          const stale = "echo 4194305 >/var/lib/fleet/lock; ";
          const would = await machine.run(stale + paste(site, flags));
          assert.match(succeeded(would), /would run: rm -f .*\nNothing was changed\.\n$/s);
          assert.doesNotMatch(would.stdout, /are gone|is removed/);
          assert.equal(would.stderr, "");
        }
        succeeded(await machine.run("rm /var/lib/fleet/lock; cat /usr/local/bin/fleet"));
        const said = succeeded(await machine.run(paste(site, "--uninstall")));
        assert.match(said, /its data is kept in \/var\/lib\/fleet/);
        const left = await machine.run(
          "ls /usr/local/bin /usr/share/bash-completion/completions /usr/local/share/man/man1 /etc/init.d /etc/systemd/system; cat /var/lib/fleet/raft.db",
        );
        assert.doesNotMatch(left.stdout, /fleet/);
        assert.match(left.stdout, /keep/);
        succeeded(await machine.run(paste(site, "--uninstall --purge")));
        const gone = await machine.run("ls /var/lib /etc/default; grep fleet /etc/group");
        assert.doesNotMatch(gone.stdout, /fleet/);
        const again = await machine.run(paste(site, "--uninstall"));
        assert.match(succeeded(again), /fleet is not installed here/);
      });

      await t.step("the real executable runs on the base system", async () => {
        await Deno.mkdir(machine.path("/media/src/dist"), { recursive: true });
        await Deno.copyFile(BINARY, machine.path("/media/src/dist/fleet"));
        await Deno.copyFile(fromRoot("install.sh"), machine.path("/media/src/install.sh"));
        const state =
          "find / -xdev \\( -path /proc -o -path /dev \\) -prune -o -printf '%p %T@ %C@ %s\\n' | sort";
        const dryly = "sh /media/src/install.sh --unsigned --from /media/src/dist/fleet --dry-run";
        const looked = await machine.run(
          `${state} >/run/before; ${dryly} --with-docker && ${dryly} --uninstall --purge && ${state} >/run/after; diff /run/before /run/after | grep -vE '^[0-9]|^---| (/|/run|/tmp|/dev/shm|/notes) '`,
        );
        assert.match(
          looked.stdout,
          /would install: \/usr\/local\/bin\/fleet[^]*Nothing was changed\.\nfleet is not installed here\.\n$/,
        );
        // The fake service managers would start no agent. `tests/installed` has a real one.
        succeeded(await machine.run("cd /usr/local/bin && rm systemctl rc-service rc-update"));
        const said = succeeded(
          await machine.run(`set -e
cd /media/src
sh install.sh --unsigned --from dist/fleet
fleet --help`),
        );
        assert.match(said, /Installed: fleet version 0\.\d+\.\d+, commit/);
        assert.match(said, /Run services on a cluster of Docker hosts/);
        succeeded(await machine.run("ls /var/cache/fleet"));
        succeeded(await machine.run("sh /media/src/install.sh --uninstall"));
        assert.notEqual((await machine.run("ls /var/cache/fleet")).code, 0);
      });
    });
  } finally {
    await machine.remove();
  }
});
