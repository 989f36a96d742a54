import { NS_PER_MS } from "@/src/base/duration.ts";
import {
  PROXY_CONFIG,
  PROXY_FOLDER,
  PROXY_NAME,
  PROXY_SOCKETS,
} from "@/src/model/domains/proxy_folder.ts";
import { WEB_PORTS } from "@/src/model/domains/web_ports.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";

/** Long-term release of May 2025, maintained until 2030. */
const IMAGE = "haproxy:3.2-alpine";
const STOP_MS = 10_000;

/**
 * Returns the spec of the cluster's reverse proxy, which serves the domains of all services. The
 * proxy runs one task on every node. Users may change its image and its placement.
 */
export function proxySpec(hostNetwork: string): ServiceSpec {
  return {
    Name: PROXY_NAME,
    Labels: {},
    TaskTemplate: {
      ContainerSpec: {
        Image: IMAGE,
        Command: ["haproxy", "-W", "-db", "-S", `${PROXY_FOLDER}/${PROXY_SOCKETS.master},mode,600`],
        Args: ["-f", PROXY_CONFIG],
        // Only root may listen on ports 80 and 443 of the host. HAProxy's worker processes, which
        // talk to clients, drop root privileges.
        User: "0:0",
        // On this signal, HAProxy finishes open requests and accepts no new ones.
        StopSignal: "SIGUSR1",
        StopGracePeriod: STOP_MS * NS_PER_MS,
      },
      Networks: [{ Target: hostNetwork }],
    },
    Mode: { Global: {} },
    EndpointSpec: {
      Mode: "vip",
      Ports: WEB_PORTS.map((port) => ({
        Protocol: "tcp",
        TargetPort: port,
        PublishedPort: port,
        PublishMode: "host",
      })),
    },
  };
}
