import { layOutRelease } from "@/scripts/release.ts";
import { fromRoot } from "@/scripts/run.ts";
import { BINARY } from "../../lab/support/fleet_lab.ts";
import { NETWORK_IMAGE, writeNetworkImage } from "../../lab/support/network_image.ts";
import { writeProxyImage } from "../../lab/support/proxy_image.ts";
import { NEXT_VERSION } from "../../support/versions.ts";
import { releaseKeys } from "../../support/release_keys.ts";
import { removeAbandonedCgroups } from "./cgroups.ts";
import { diskImage } from "./disk_image.ts";
import { type Firewall, FIREWALLD, UFW } from "./firewalls.ts";
import { Machine } from "./machine.ts";
import { repackAs } from "./next_release.ts";
import { OUTSIDE, Outside } from "./outside.ts";

export const RELEASES = `https://${OUTSIDE}`;

export interface Site {
  readonly outside: Outside;
  readonly machines: readonly [Machine, Machine];
}

/**
 * Runs `use` with two machines as a user has them before fleet: a firewall is on, the engine has
 * two images, and the machines trust the private authority of the release server.
 */
export async function withSite(use: (site: Site) => Promise<void>): Promise<void> {
  await removeAbandonedCgroups();
  await using stack = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir({ dir: fromRoot("dist"), prefix: "installed-" });
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const shared = `${folder}/shared`;
  await Deno.mkdir(shared);
  const outside = stack.use(await Outside.start(folder));
  await Deno.copyFile(`${folder}/ca.crt`, `${shared}/ca.crt`);
  await writeNetworkImage(`${shared}/tools.tar`);
  const proxyImage = await writeProxyImage(`${shared}/proxy.tar`);
  const [image] = await allEnded([diskImage(), writeReleases(folder)]);
  const create = async (name: string, number: number, firewall: Firewall) => {
    const place = { name, number, folder: `${folder}/${name}`, shared, outsidePid: outside.pid };
    return stack.use(await Machine.create(image, { ...place, firewall }));
  };
  const machines = [await create("m1", 11, FIREWALLD), await create("m2", 12, UFW)] as const;
  await allEnded(machines.map(async (machine) => {
    await machine.powerOn();
    await machine.must(`${machine.firewall.enable}
      systemctl enable --now docker
      cp /mnt/nas/ca.crt /usr/local/share/ca-certificates/ && update-ca-certificates
      docker import /mnt/nas/tools.tar ${NETWORK_IMAGE}
      docker import /mnt/nas/proxy.tar ${proxyImage}`);
  }));
  await use({ outside, machines });
}

/** Like `Promise.all`, but a failure waits for the other work, which must not outlive the cleanup. */
export async function allEnded<T extends readonly unknown[] | []>(work: T) {
  await Promise.allSettled(work);
  return await Promise.all(work);
}

async function writeReleases(folder: string): Promise<void> {
  const common = { output: `${folder}/releases`, releases: RELEASES, ...releaseKeys() };
  const next = `${folder}/fleet-next`;
  await repackAs(NEXT_VERSION, BINARY, next);
  const executables = (file: string) => ({ [Deno.build.arch]: file });
  await layOutRelease({
    ...common,
    executables: executables(next),
    version: NEXT_VERSION,
    channel: "next",
  });
  await layOutRelease({ ...common, executables: executables(BINARY) });
}
