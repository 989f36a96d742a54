import { writeNetworkImage } from "../network_image.ts";
import type { HomeHost } from "./home_host.ts";

/** Busybox, with this machine's copies of `PROGRAMS` and of curl. */
export const TOOLS_IMAGE = "home-tools:1";
const PROGRAMS = [
  ...["sqlite3", "nginx", "openssl", "dnsmasq"],
  ...["s6-svscan", "s6-supervise", "wg", "wireguard-go"],
];

/** Does nothing if the host has the image. */
export async function loadToolsImage(host: HomeHost): Promise<void> {
  if ((await host.run(["docker", "image", "inspect", TOOLS_IMAGE])).code === 0) return;
  const file = `${host.labHost.layout.folder}/tools.tar`;
  await writeNetworkImage(file, PROGRAMS);
  await host.sh(`docker import '${file}' ${TOOLS_IMAGE}; rm '${file}'`);
}

/** A Compose service that only holds its mounts. */
export function idleService(...volumes: readonly string[]): object {
  const command = ["sleep", "100000"];
  return { image: "busybox:latest", command, init: true, restart: "unless-stopped", volumes };
}
