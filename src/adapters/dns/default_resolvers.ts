import type { Clock } from "../../base/clock.ts";
import { dnsOf } from "../../core/network/engine_rules.ts";
import type { DefaultServers } from "../../core/network/names/upstreams.ts";
import { ENGINE_PID_FILE, engineSettings, usualSettings } from "../docker/engine_settings.ts";
import { textOrEmpty } from "../host/maybe_file.ts";
import { isIP } from "../../base/addresses.ts";
import { MAX_NAMESERVERS } from "../../model/containers/container_servers.ts";

/** The files are read at most once in this time. */
const RECHECK_MS = 2_000;

/** The name servers that the engine gives a container without `dns`. */
export class DefaultResolvers {
  /** See {@link DefaultServers.asksHostsInside}. */
  asksHostsInside = false;
  readonly #clock: Clock;
  #host: readonly string[] = [];
  #engine: readonly string[] = [];
  #enginePid = "";
  #readAt = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  current(): DefaultServers {
    const now = this.#clock.monotonic();
    if (now - this.#readAt >= RECHECK_MS) {
      this.#readAt = now;
      this.#read();
    }
    return { engine: this.#engine, host: this.#host, asksHostsInside: this.asksHostsInside };
  }

  #read(): void {
    // DHCP and VPNs change the host's servers at any time.
    // The engine looks behind systemd-resolved's stub only for its default bridge.
    this.#host = parseNameservers(textOrEmpty("/etc/resolv.conf"));
    // The engine reads `dns` only when it starts.
    const pid = textOrEmpty(ENGINE_PID_FILE);
    if (pid !== "" && pid === this.#enginePid) return;
    const running = engineSettings();
    const { argv, settings } = running ?? usualSettings();
    this.#engine = dnsOf(argv, settings);
    this.#enginePid = running ? pid : "";
  }
}

/**
 * Returns the first {@link MAX_NAMESERVERS} different addresses in the `nameserver` lines of a
 * resolv.conf(5), without their zones (`%eth0`).
 */
export function parseNameservers(text: string): string[] {
  const found: string[] = [];
  for (const line of text.split("\n")) {
    const [keyword, address] = line.trim().split(/\s+/);
    if (keyword !== "nameserver" || address === undefined) continue;
    const plain = address.replace(/%.*$/, "");
    if (isIP(plain) && !found.includes(plain)) found.push(plain);
  }
  return found.slice(0, MAX_NAMESERVERS);
}
