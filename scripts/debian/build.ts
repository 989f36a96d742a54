/**
 * Builds Debian packages of fleet, with the executable, its service, completions and manual pages.
 *
 *     deno task deb                dist/fleet_VERSION_amd64.deb and …_arm64.deb
 */
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { programsOf } from "@/src/base/programs.ts";
import { buildInfo } from "@/src/wiring/build_info.ts";
import { compileFor } from "../compile.ts";
import { fromRoot, run } from "../run.ts";
import { type Architecture, ARCHITECTURES } from "../runtimes.ts";

const DEBIAN_NAMES: Readonly<Record<Architecture, string>> = { x86_64: "amd64", aarch64: "arm64" };
/** The oldest C library that Deno's executable runs with. */
const C_LIBRARY = "libc6 (>= 2.27)";
/** The Docker Engine: the package from Docker's repository, or Debian's own. */
const ENGINE = "docker-ce | docker.io";
const BUILDER = "docker-buildx-plugin | docker-buildx";

export interface DebianPackage {
  readonly arch: Architecture;
  /** The path of the executable for `arch`. */
  readonly executable: string;
  readonly version: string;
  /** The folder for the package. */
  readonly output: string;
}

/** Resolves to the package's file name. */
export async function packForDebian(options: DebianPackage): Promise<string> {
  const { arch, executable, output } = options;
  // Use a tilde so that Debian sorts a pre-release such as 0.2.0~rc.1 before 0.2.0.
  const version = options.version.replace("-", "~");
  // GitHub would rename a file with a tilde, and the checksums would no longer name it.
  const name = `fleet_${options.version}_${DEBIAN_NAMES[arch]}.deb`;
  await Deno.mkdir(output, { recursive: true });
  const root = await Deno.makeTempDir({ dir: output, prefix: "deb-" });
  try {
    await writeFiles(root, executable);
    await writeControl(root, version, DEBIAN_NAMES[arch]);
    // File permissions must not depend on this process's umask.
    await run(["chmod", "-R", "u=rwX,go=rX", root]);
    // Fast compression, because the executable is compressed already.
    const build = ["dpkg-deb", "--root-owner-group", "-Zgzip", "-z1", "--build"];
    await run([...build, root, `${output}/${name}`], { stdout: "null" });
  } finally {
    await Deno.remove(root, { recursive: true });
  }
  return name;
}

async function writeFiles(root: string, executable: string): Promise<void> {
  const write = async (path: string, content: string | Uint8Array, mode = 0o644) => {
    await Deno.mkdir(`${root}${path.slice(0, path.lastIndexOf("/"))}`, { recursive: true });
    const bytes = typeof content === "string" ? new TextEncoder().encode(content) : content;
    await Deno.writeFile(`${root}${path}`, bytes, { mode });
  };
  await write("/usr/bin/fleet", await Deno.readFile(executable), 0o755);
  const installed = (what: string) =>
    must(["sh", fromRoot("install.sh"), "--print", what], { env: { FLEET_PREFIX: "/usr" } });
  await write("/usr/lib/systemd/system/fleet.service", await installed("systemd"));
  await write("/etc/default/fleet", await installed("defaults"));
  const fleet = (...args: string[]) =>
    must([Deno.execPath(), "run", "-A", "--quiet", "--no-check", fromRoot("main.ts"), ...args]);
  const completions = {
    bash: "/usr/share/bash-completion/completions/fleet",
    zsh: "/usr/share/zsh/vendor-completions/_fleet",
    fish: "/usr/share/fish/vendor_completions.d/fleet.fish",
  };
  for (const [shell, path] of Object.entries(completions)) {
    await write(path, await fleet("completion", shell));
  }
  const pages = `${root}/usr/share/man/man1`;
  await Deno.mkdir(pages, { recursive: true });
  await fleet("man", "--output", pages);
  await run(["gzip", "-9nr", pages]);
  await write("/usr/share/doc/fleet/copyright", await Deno.readTextFile(fromRoot("LICENSE")));
}

async function writeControl(root: string, version: string, architecture: string): Promise<void> {
  const packages = (optional: boolean) =>
    new Set(
      programsOf("agent").filter((program) => (program.optional ?? false) === optional)
        .map((program) => (program.packages.debian ?? []).join(" | ")),
    );
  const needed = packages(false);
  const useful = [...packages(true)].filter((name) => !needed.has(name));
  await Deno.mkdir(`${root}/DEBIAN`);
  await Deno.writeTextFile(
    `${root}/DEBIAN/control`,
    `Package: fleet
Version: ${version}
Architecture: ${architecture}
Maintainer: The fleet project <fleet@localhost>
Section: admin
Priority: optional
Depends: ${[C_LIBRARY, "passwd", ...needed].join(", ")}
Recommends: ${[ENGINE, BUILDER, ...useful].join(", ")}
Description: services on a cluster of Docker hosts
 One command makes a machine a cluster, a second one joins the next. fleet runs
 beside any Docker Engine and speaks Docker's own API.
`,
  );
  await Deno.writeTextFile(`${root}/DEBIAN/conffiles`, "/etc/default/fleet\n");
  for (const script of ["preinst", "postinst", "prerm", "postrm"]) {
    const text = await Deno.readTextFile(fromRoot(`scripts/debian/${script}`));
    await Deno.writeTextFile(`${root}/DEBIAN/${script}`, text, { mode: 0o755 });
  }
}

if (import.meta.main) {
  for (const arch of ARCHITECTURES) {
    const executable = fromRoot(`dist/fleet-linux-${arch}`);
    await compileFor(arch, executable);
    const output = fromRoot("dist");
    const { version } = buildInfo();
    console.log(`dist/${await packForDebian({ arch, executable, version, output })}`);
  }
}
