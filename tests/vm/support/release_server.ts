import { layOutRelease } from "@/scripts/release.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { BINARY } from "../../lab/support/fleet_lab.ts";
import { releaseKeys } from "../../support/release_keys.ts";
import type { VirtualMachine } from "./virtual_machine.ts";
import { type VmLab, withVms } from "./vm_lab.ts";

export const PATIENT = { timeoutMs: 600_000 };

export interface ReleaseServer {
  /** Installs this checkout's fleet by `curl | sh`. */
  install(machine: VirtualMachine): Promise<string>;
  /** Publishes a script as the executable of another version. */
  publish(version: string, script: string): Promise<void>;
}

/** Starts machines with systemd, whose engines have busybox as `box:1`, and a release server. */
export async function withReleaseServer(
  count: number,
  use: (lab: VmLab, server: ReleaseServer) => Promise<void>,
): Promise<void> {
  const output = await Deno.makeTempDir({ prefix: "fleet-releases-" });
  await withVms({ count, share: output, memoryMb: 2048 }, async (lab) => {
    const { network, machines } = lab;
    const release = { output, releases: `http://${network.gateway}`, ...releaseKeys() };
    await layOutRelease({ ...release, executables: { x86_64: BINARY } });
    const image = `install -D "$(command -v busybox)" bin/busybox; bin/busybox --install bin
      tar -cf image.tar bin`;
    await must(["sh", "-ec", image], { cwd: output });
    const serve = ["busybox", "httpd", "-f", "-p", `${network.gateway}:80`, "-h", output];
    const [command, ...args] = network.enter(serve);
    await using _server = new Deno.Command(command!, { args, stdin: "null" }).spawn();
    await Promise.all(machines.map(async (machine) => {
      await machine.until("docker version", 120_000);
      await machine.must("docker import /mnt/host/image.tar box:1");
    }));
    await use(lab, {
      install: (machine) =>
        machine.must(
          `curl -fsSL ${release.releases}/channels/install.sh | sh -s -- --yes 2>&1`,
          PATIENT,
        ),
      async publish(version, script) {
        await Deno.writeTextFile(`${output}/script`, script);
        await layOutRelease({ ...release, version, executables: { x86_64: `${output}/script` } });
      },
    });
  }).finally(() => Deno.remove(output, { recursive: true }));
}
