import assert from "node:assert/strict";
import { packSelfExtracting } from "./self_extracting.ts";
import { needing } from "@/tests/support/needs.ts";

const withMounts = needing("mount rights");

const optionsOf = (folder: string) => ({
  deno: `${folder}/deno`,
  arch: Deno.build.arch,
  app: `${folder}/app`,
  flags: ["run"],
  output: `${folder}/fleet`,
  cache: `${folder}/build`,
});

/**
 * Calls `body` with a folder that contains the executable `fleet`. In this executable, Deno is
 * replaced by a script that prints its arguments.
 */
async function withPackage(body: (folder: string) => Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir();
  try {
    await Deno.mkdir(`${folder}/app/ui`, { recursive: true });
    await Deno.writeTextFile(`${folder}/app/ui/page.gz`, "a page");
    await Deno.writeTextFile(`${folder}/app/main.js`, "the bundle");
    const script = '#!/bin/sh\necho "$@"\ncat "${2}"\necho " $FLEET_EXECUTABLE"\nexit 3\n';
    await Deno.writeTextFile(`${folder}/deno`, script, { mode: 0o755 });
    await packSelfExtracting(optionsOf(folder));
    await body(folder);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

async function start(folder: string, ...args: string[]) {
  return await startIn({}, folder, ...args);
}

async function startIn(
  { path }: { readonly path?: string },
  folder: string,
  ...args: string[]
) {
  const { code, stdout, stderr } = await new Deno.Command(`${folder}/fleet`, {
    args,
    env: {
      FLEET_CACHE_DIR: `${folder}/cache`,
      ...(path ? { PATH: `${path}:${Deno.env.get("PATH")}` } : {}),
    },
  }).output();
  const decoder = new TextDecoder();
  return { code, stdout: decoder.decode(stdout), stderr: decoder.decode(stderr) };
}

const IN_A_SECOND = () => new Date(Date.now() + 1000);

async function unpacked(folder: string): Promise<string[]> {
  return (await Array.fromAsync(Deno.readDir(`${folder}/cache`))).map((entry) => entry.name).sort();
}

function expectRun({ code, stdout, stderr }: Awaited<ReturnType<typeof start>>, folder: string) {
  assert.equal(stderr, "");
  assert.equal(code, 3, "the program's own exit code");
  assert.match(stdout, new RegExp(`main.js a b  c\nthe bundle ${folder}/fleet\n$`));
}

Deno.test("simultaneous first runs unpack once, and all of them work", async () => {
  await withPackage(async (folder) => {
    const runs = await Promise.all(Array.from({ length: 8 }, () => start(folder, "a", "b  c")));
    for (const run of runs) expectRun(run, folder);
    const names = await unpacked(folder);
    assert.equal(names.length, 2, names.join(" "));
    assert.match(names.join(" "), /^app-[0-9a-f]{16} deno-[0-9a-f]{16}$/);
    expectRun(await start(folder, "a", "b  c"), folder);
  });
});

Deno.test("only the agent loads all code at its start", async () => {
  await withPackage(async (folder) => {
    await packSelfExtracting({ ...optionsOf(folder), commandFlags: ["--lazy"] });
    const argumentsOf = async (...args: string[]) =>
      (await start(folder, ...args)).stdout.split("\n")[0]!.replace(/\S*\//, "");
    assert.equal(await argumentsOf("node", "ls"), "run --lazy main.js node ls");
    assert.equal(await argumentsOf("agent", "-x"), "run main.js agent -x");
  });
});

Deno.test("only the agent runs with a single malloc arena", async () => {
  await withPackage(async (folder) => {
    await Deno.writeTextFile(`${folder}/deno`, '#!/bin/sh\necho "${MALLOC_ARENA_MAX-unset}"\n');
    await packSelfExtracting(optionsOf(folder));
    assert.equal((await start(folder, "agent")).stdout, "1\n");
    assert.equal((await start(folder, "node", "ls")).stdout, "unset\n");
  });
});

Deno.test("a folder that was not unpacked completely is never used", async () => {
  await withPackage(async (folder) => {
    await start(folder);
    for (const name of await unpacked(folder)) {
      await Deno.remove(`${folder}/cache/${name}/.complete`);
      await Deno.writeTextFile(`${folder}/cache/${name}/${name.split("-")[0]}`, "half");
    }
    expectRun(await start(folder, "a", "b  c"), folder);
    assert.equal((await unpacked(folder)).length, 2);
  });
});

Deno.test("a truncated executable reports the damage, and leaves no part of Deno behind", async () => {
  await withPackage(async (folder) => {
    const bytes = await Deno.readFile(`${folder}/fleet`);
    await Deno.writeFile(`${folder}/fleet`, bytes.subarray(0, -40));
    const { code, stderr } = await start(folder);
    assert.equal(code, 1);
    assert.match(stderr, /fleet: cannot unpack into .*: is the disk full, or .*\/fleet damaged\?/);
    assert.equal((await unpacked(folder)).filter((name) => !name.startsWith("app-")).length, 0);
  });
});

Deno.test("another build of the program uses the same Deno folder", async () => {
  await withPackage(async (folder) => {
    await start(folder);
    await Deno.writeTextFile(`${folder}/app/main.js`, "another bundle");
    await packSelfExtracting(optionsOf(folder));
    assert.match((await start(folder)).stdout, /another bundle/);
    const kinds = (await unpacked(folder)).map((name) => name.split("-")[0]);
    assert.deepEqual(kinds, ["app", "app", "deno"]);
  });
});

/**
 * Ways to damage a cached file. For example, a full disk can truncate it, or a user can delete it.
 */
const DAMAGES: Readonly<Record<string, (file: string) => Promise<void>>> = {
  "truncated": async (file) => {
    await Deno.truncate(file, 3);
    // Make the file a second newer than the cache's marker file, `.complete`. File times may have a
    // resolution of a few milliseconds, so the two times could otherwise be equal.
    await Deno.utime(file, IN_A_SECOND(), IN_A_SECOND());
  },
  "empty with its old time": async (file) => {
    const { atime, mtime } = await Deno.stat(file);
    await Deno.truncate(file, 0);
    await Deno.utime(file, atime!, mtime!);
  },
  "removed": async (file) => {
    await Deno.remove(file);
    await Deno.utime(file.slice(0, file.lastIndexOf("/")), IN_A_SECOND(), IN_A_SECOND());
  },
  "not executable": (file) => Deno.chmod(file, 0o600),
};

Deno.test("a damaged cache is repaired, even by several processes at once", async (t) => {
  await withPackage(async (folder) => {
    await start(folder);
    const names = await unpacked(folder);
    const files = [`${names[0]}/main.js`, `${names[0]}/ui/page.gz`, `${names[1]}/deno`];
    for (const [damage, apply] of Object.entries(DAMAGES)) {
      for (const file of files) {
        await t.step(`${file.replace(/-\w+/, "")} ${damage}`, async () => {
          await apply(`${folder}/cache/${file}`);
          const runs = await Promise.all(
            Array.from({ length: 3 }, () => start(folder, "a", "b  c")),
          );
          for (const run of runs) expectRun(run, folder);
          assert.deepEqual(await unpacked(folder), names);
          assert((await Deno.stat(`${folder}/cache/${file}`)).size > 3);
        });
      }
    }
  });
});

Deno.test("an agent also repairs damage that left size and time unchanged", async () => {
  await withPackage(async (folder) => {
    await start(folder);
    const [app] = await unpacked(folder);
    const file = `${folder}/cache/${app}/main.js`;
    const { atime, mtime } = await Deno.stat(file);
    await Deno.writeTextFile(file, "the bungle");
    await Deno.utime(file, atime!, mtime!);
    assert.match((await start(folder, "version")).stdout, /the bungle/);
    assert.match((await start(folder, "agent")).stdout, /the bundle/);
    assert.match((await start(folder, "version")).stdout, /the bundle/);
  });
});

withMounts.test("if programs cannot run in the cache, the error shows how to choose another folder", async () => {
  await withPackage(async (folder) => {
    const script = `mount -t tmpfs -o noexec tmpfs "$1" && exec "$2" version`;
    await Deno.mkdir(`${folder}/noexec`);
    const { code, stderr } = await new Deno.Command("unshare", {
      args: [
        ...["--mount", "sh", "-c", script, "sh"],
        ...[`${folder}/noexec`, `${folder}/fleet`],
      ],
      env: { FLEET_CACHE_DIR: `${folder}/noexec/cache` },
    }).output();
    assert.equal(code, 1);
    assert.match(
      new TextDecoder().decode(stderr),
      /^fleet: programs may not run in .*\/noexec\/cache .*: set FLEET_CACHE_DIR to a folder where they may\n$/,
    );
  });
});

Deno.test("the executable runs in a working directory that was deleted", async () => {
  await withPackage(async (folder) => {
    await Deno.writeTextFile(`${folder}/deno`, "#!/bin/sh\n/bin/pwd\n");
    await packSelfExtracting(optionsOf(folder));
    const { stdout } = await new Deno.Command("sh", {
      args: [
        "-c",
        'mkdir "$1/gone" && cd "$1/gone" && rmdir "$1/gone" && "$1/fleet"',
        "sh",
        folder,
      ],
      env: { FLEET_CACHE_DIR: `${folder}/cache` },
      stderr: "null",
    }).output();
    assert.equal(new TextDecoder().decode(stdout), "/\n");
  });
});

Deno.test("the first run keeps the user's umask, so that its files stay private", async () => {
  await withPackage(async (folder) => {
    await Deno.writeTextFile(`${folder}/deno`, "#!/bin/sh\numask\n");
    await packSelfExtracting(optionsOf(folder));
    for (const run of ["first", "second"]) {
      const { stdout } = await new Deno.Command("sh", {
        args: ["-c", 'umask 077; "$1/fleet"', "sh", folder],
        env: { FLEET_CACHE_DIR: `${folder}/cache` },
      }).output();
      assert.equal(new TextDecoder().decode(stdout), "0077\n", run);
    }
    const [app] = await unpacked(folder);
    assert.equal((await Deno.stat(`${folder}/cache/${app}/main.js`)).mode! & 0o777, 0o644);
  });
});

/** Unsupported machines: the output of `uname -m` and `getconf`, and the expected error. */
const REFUSED: readonly (readonly [string, Readonly<Record<string, string>>, RegExp])[] = [
  ["armv7l", { LONG_BIT: "32" }, /32-bit ARM: .* install the 64-bit Raspberry Pi OS/],
  ["aarch64", { LONG_BIT: "32" }, /32-bit ARM: .* install the 64-bit Raspberry Pi OS/],
  ["x86_64", { GNU_LIBC_VERSION: "" }, /needs glibc, and this system has musl/],
  ["riscv64", {}, /built for x86_64 and aarch64, and this machine is riscv64/],
];

Deno.test("a machine that cannot run the executable is refused before Deno is unpacked", async () => {
  await withPackage(async (folder) => {
    const path = `${folder}/bin`;
    await Deno.mkdir(path);
    const program = (name: string, script: string) =>
      Deno.writeTextFile(`${path}/${name}`, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    await program("ls", "exit 0");
    for (const [machine, settings, expected] of REFUSED) {
      await program("uname", `echo ${machine}`);
      const known = { LONG_BIT: "64", GNU_LIBC_VERSION: "glibc", ...settings };
      const cases = Object.entries(known).filter(([, value]) => value !== "")
        .map(([name, value]) => `${name}) echo ${value} ;;`);
      await program("getconf", `case $1 in ${cases.join(" ")} *) exit 1 ;; esac`);
      const { code, stdout, stderr } = await startIn({ path }, folder, "version");
      assert.deepEqual([code, stdout], [1, ""]);
      assert.match(stderr, expected);
      assert.equal(stderr.trim().split("\n").length, 1);
      assert((await unpacked(folder)).every((name) => name.startsWith("app-")));
    }
  });
});
