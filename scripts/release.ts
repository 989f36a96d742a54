/**
 * Creates a release in the layout that `install.sh` and `fleet upgrade` expect. Any file server can
 * serve the release. It can also be hosted on GitHub Releases, where paths have the form TAG/FILE.
 * Each folder below, including `channels`, is then a tag.
 *
 *     install.sh                            for installing from a local copy of the folder
 *     channels/install.sh                   the same file, for installing from a server
 *     channels/stable                       the current version of the channel
 *     v0.1.0/fleet-linux-x86_64             and fleet-linux-aarch64
 *     v0.1.0/fleet_0.1.0_amd64.deb          and _arm64.deb
 *     v0.1.0/fleet-npm.tgz
 *     v0.1.0/RELEASE, RELEASE.sig           version and checksums; the signature if there is a key
 *     v0.1.0/SHA256SUMS, SHA256SUMS.sig     only the checksums, for --unsigned
 *     v0.1.0/sbom.cdx.json
 *
 *     deno run -A scripts/release.ts --output DIR [--releases URL] [--channel stable]
 *         [--executable ARCH=FILE …] [--key PRIVATE.pem --public-key PUBLIC.pem]
 *
 * The default channel is `stable`, or `candidate` for a version such as 0.3.0-rc.1.
 *
 * Without `--executable`, the script builds the executables for both architectures; it can run on
 * either one. Without `--key`, it signs with dist/release-key.pem, which it creates if necessary.
 * Machines installed from this release then accept only releases signed with the same key.
 */
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  sign,
} from "node:crypto";
import { parseArgs } from "node:util";
import { buildInfo } from "@/src/wiring/build_info.ts";
import { compileFor } from "./compile.ts";
import { packForDebian } from "./debian/build.ts";
import { packForNpm } from "./npm/pack.ts";
import { fromRoot } from "./run.ts";
import { ARCHITECTURES } from "./runtimes.ts";
import { softwareBillOfMaterials } from "./sbom.ts";

export interface Release {
  readonly output: string;
  /** The URL that will serve the files. Without it, install.sh needs `--from` or FLEET_RELEASES. */
  readonly releases?: string;
  readonly channel?: string;
  /** Paths of executables, by architecture (`x86_64`, `aarch64`). */
  readonly executables: Readonly<Record<string, string>>;
  /** Paths of packages, by their file names in the release. */
  readonly packages?: Readonly<Record<string, string>>;
  readonly version?: string;
  /** The private key that signs the release: EC or RSA, in PEM. */
  readonly key?: string;
  /** The public key with which install.sh checks signatures, in PEM. */
  readonly publicKey?: string;
}

export async function layOutRelease(release: Release): Promise<void> {
  const version = release.version ?? buildInfo().version;
  const folder = `${release.output}/v${version}`;
  await Deno.mkdir(folder, { recursive: true });
  await Deno.mkdir(`${release.output}/channels`, { recursive: true });
  const sums: string[] = [];
  const executables = Object.entries(release.executables)
    .map(([arch, file]) => [`fleet-linux-${arch}`, file] as const);
  for (const [name, file] of [...executables, ...Object.entries(release.packages ?? {})]) {
    await Deno.copyFile(file, `${folder}/${name}`);
    const hash = createHash("sha256").update(await Deno.readFile(file)).digest("hex");
    sums.push(`${hash}  ${name}\n`);
  }
  const list = sums.join("");
  await writeSigned(`${folder}/SHA256SUMS`, list, release.key);
  // The first line of RELEASE names the version. The signature therefore ties the checksums to that
  // version, and an old release cannot pass as a newer release.
  await writeSigned(`${folder}/RELEASE`, `fleet ${version}\n${list}`, release.key);
  const lock = await Deno.readTextFile(fromRoot("deno.lock"));
  const sbom = softwareBillOfMaterials(version, JSON.parse(lock), Deno.version.deno);
  await Deno.writeTextFile(`${folder}/sbom.cdx.json`, `${JSON.stringify(sbom, null, 2)}\n`);
  const script = (await Deno.readTextFile(fromRoot("install.sh")))
    .replace("@RELEASES@", release.releases ?? "@RELEASES@")
    .replace("@RELEASE_KEY@", release.publicKey?.trim() ?? "");
  for (const place of ["", "/channels"]) {
    await Deno.writeTextFile(`${release.output}${place}/install.sh`, script, { mode: 0o755 });
  }
  // Written last, so that the channel never points to an incomplete release.
  const channel = release.channel ?? (/^[^+]*-/.test(version) ? "candidate" : "stable");
  await Deno.writeTextFile(`${release.output}/channels/${channel}`, `${version}\n`);
}

/** Builds the executables into dist/ and returns them by architecture. */
async function buildAll(): Promise<Record<string, string>> {
  const built: Record<string, string> = {};
  for (const arch of ARCHITECTURES) {
    built[arch] = fromRoot(`dist/fleet-linux-${arch}`);
    await compileFor(arch, built[arch]);
  }
  return built;
}

/** Builds the npm package, and a Debian package for every executable, into `output`. */
async function packAll(
  executables: Readonly<Record<string, string>>,
  output: string,
): Promise<Record<string, string>> {
  const { version } = buildInfo();
  const npm = `${output}/fleet-npm.tgz`;
  await packForNpm(npm);
  const packages: Record<string, string> = { "fleet-npm.tgz": npm };
  for (const arch of ARCHITECTURES) {
    const executable = executables[arch];
    if (executable === undefined) continue;
    const name = await packForDebian({ arch, executable, version, output });
    packages[name] = `${output}/${name}`;
  }
  return packages;
}

async function writeSigned(path: string, text: string, key: string | undefined): Promise<void> {
  await Deno.writeTextFile(path, text);
  if (!key) return;
  const signature = sign("sha256", new TextEncoder().encode(text), createPrivateKey(key));
  await Deno.writeFile(`${path}.sig`, signature);
}

/**
 * Returns the PEM private key that signs releases when `--key` is not given. The key is created on
 * first use and kept in dist.
 */
async function ownKey(): Promise<string> {
  const path = fromRoot("dist/release-key.pem");
  const known = await Deno.readTextFile(path).catch(() => undefined);
  if (known !== undefined) return known;
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const pem = privateKey.export({ type: "pkcs8", format: "pem" }) as string;
  await Deno.writeTextFile(path, pem, { mode: 0o600, createNew: true });
  console.log(`made ${path}: keep it, machines take only what it has signed`);
  return pem;
}

if (import.meta.main) {
  const { values } = parseArgs({
    args: Deno.args,
    options: {
      output: { type: "string" },
      releases: { type: "string" },
      channel: { type: "string" },
      executable: { type: "string", multiple: true },
      key: { type: "string" },
      "public-key": { type: "string" },
    },
  });
  if (!values.output) {
    console.error("--output DIR: where the release is to be laid out");
    Deno.exit(2);
  }
  const given = (values.executable ?? []).map((pair) => pair.split("=", 2) as [string, string]);
  const executables = given.length > 0 ? Object.fromEntries(given) : await buildAll();
  const key = values.key ? await Deno.readTextFile(values.key) : await ownKey();
  await layOutRelease({
    output: values.output,
    executables,
    packages: await packAll(executables, fromRoot("dist")),
    ...(values.releases ? { releases: values.releases } : {}),
    ...(values.channel ? { channel: values.channel } : {}),
    key,
    publicKey: values["public-key"]
      ? await Deno.readTextFile(values["public-key"])
      : createPublicKey(key).export({ type: "spki", format: "pem" }) as string,
  });
  console.log(`laid out in ${values.output}`);
}
