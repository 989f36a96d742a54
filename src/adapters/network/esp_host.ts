import { createHmac } from "node:crypto";
import { FleetError, withCause } from "../../base/errors.ts";
import type { DesiredNetwork } from "../../core/network/desired_network.ts";
import { desiredEsp, parseAssociations, parsePolicies, planEsp } from "../../core/network/esp.ts";
import type { NetworkKey } from "../../model/calls/session.ts";
import { batchFailures } from "./render.ts";
import { runTool } from "./run_tool.ts";

/** AES-128 key and four bytes of salt (RFC 4106). */
const KEY_BYTES = 20;
/** An ESP state that is added and deleted again, to check whether the kernel supports ESP. */
const PROBE = ["src", "127.0.0.1", "dst", "127.0.0.1", "proto", "esp", "spi", "0xf1ee7"];

/** Encryption between nodes by the kernel's ESP, driven by `ip xfrm`. */
export class EspHost {
  readonly #run: typeof runTool;
  /**
   * True once a check has shown that the kernel can encrypt. A failed check is repeated on the next
   * call, because the missing kernel module may have been loaded in the meantime.
   */
  #can = false;

  constructor(run: typeof runTool = runTool) {
    this.#run = run;
  }

  /**
   * Encrypts the traffic between nodes for the networks that require encryption, and removes any of
   * fleet's ESP settings that are no longer needed. Returns the number of changes.
   * @throws FleetError unavailable when the kernel cannot encrypt, internal when `ip` fails
   */
  async apply(networks: readonly DesiredNetwork[], signal: AbortSignal): Promise<number> {
    const desired = desiredEsp(networks, deriveKey);
    if (desired.associations.length > 0) {
      const problem = await this.problem(signal);
      if (problem !== undefined) throw new FleetError("unavailable", problem);
    }
    const [states, policies] = await Promise.all([
      this.#run(["ip", "xfrm", "state"], signal),
      this.#run(["ip", "xfrm", "policy"], signal),
    ]);
    const lines = planEsp(desired, {
      associations: parseAssociations(states.stdout),
      policies: parsePolicies(policies.stdout),
    });
    if (lines.length === 0) return 0;
    const script = lines.join("\n") + "\n";
    const { success, stderr } = await this.#run(["ip", "-force", "-batch", "-"], signal, script);
    if (!success) {
      const [number = 0, reason = stderr.trim()] = [...batchFailures(stderr)][0] ?? [];
      const line = (lines[number - 1] ?? "").replace(/0x[0-9a-f]{40}/g, "…");
      throw new FleetError("internal", `encryption: ip ${line}: ${reason}`);
    }
    return lines.length;
  }

  /**
   * Checks whether the kernel can encrypt, by trying to add an ESP state. Returns the reason if it
   * cannot, and undefined if it can. Only a successful check is cached.
   */
  async problem(signal: AbortSignal): Promise<string | undefined> {
    if (this.#can) return undefined;
    const problem = await probe(this.#run, signal);
    this.#can = problem === undefined;
    return problem;
  }
}

async function probe(run: typeof runTool, signal: AbortSignal): Promise<string | undefined> {
  await run(["ip", "xfrm", "state", "delete", ...PROBE], signal);
  const key = `0x${"00".repeat(KEY_BYTES)}`;
  const { success, stderr } = await run([
    ...["ip", "xfrm", "state", "add", ...PROBE, "mode", "transport"],
    ...["aead", "rfc4106(gcm(aes))", key, "128"],
  ], signal);
  if (!success) {
    return withCause(
      "the kernel cannot encrypt, because it has no ESP with AES-GCM (modprobe -a xfrm_user esp4 gcm)",
      stderr.trim().split("\n")[0],
    );
  }
  await run(["ip", "xfrm", "state", "delete", ...PROBE], signal);
  return undefined;
}

/**
 * Derives the key for one direction of traffic between two nodes from a cluster key, using
 * HMAC-SHA256. Each direction has its own key, as AES-GCM requires. Re-creating a security
 * association with the same key does not repeat initialisation vectors, because the kernel starts
 * them at a random value.
 */
export function deriveKey({ id, key }: NetworkKey, src: string, dst: string): string {
  const mac = createHmac("sha256", Uint8Array.fromBase64(key));
  return `0x${mac.update(`fleet esp 1 ${id} ${src} ${dst}`).digest("hex").slice(0, 2 * KEY_BYTES)}`;
}
