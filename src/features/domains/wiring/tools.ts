import { createWebRoot, signHost } from "../../../adapters/crypto/domain_certificate.ts";
import type { Engine } from "../../../adapters/docker/engine.ts";
import type { TaskFolders } from "../../../adapters/docker/task_files.ts";
import { Haproxy } from "../adapters/haproxy.ts";
import { PROXY_FOLDER, readsProxyFolder } from "../model/proxy_folder.ts";
import type { DomainTools } from "../leader/tools.ts";
import type { WebProxy } from "../node/web_proxy.ts";

const PREPARE_TIMEOUT_MS = 30_000;

/** The leader's tools for obtaining certificates. The ACME client is loaded on first use. */
export const domainTools: DomainTools = {
  createRoot: createWebRoot,
  signHost,
  register: async (...args) => (await import("../adapters/acme/client.ts")).register(...args),
  setContact: async (...args) => (await import("../adapters/acme/client.ts")).setContact(...args),
  order: async (...args) => (await import("../adapters/acme/client.ts")).order(...args),
  renewalTime: async (...args) => (await import("../adapters/acme/client.ts")).renewalTime(...args),
  look: async (...args) => (await import("../adapters/name_look.ts")).lookAtName(...args),
  runHook: async (...args) => (await import("../adapters/acme/dns_hook.ts")).runHook(...args),
};

/**
 * Folder for a proxy task's files. The name is short, because the path of a Unix socket is limited
 * to 107 bytes.
 */
const FOLDER = "w";

/**
 * Creates the adapter that configures the proxy's containers. `taskFolder` contains one subfolder
 * per task, named after the task's ID.
 */
export function proxyHost(engine: Engine, taskFolder: string): Haproxy {
  return new Haproxy({
    engine,
    folderOf: (taskId) => `${taskFolder}/${taskId}/${FOLDER}`,
    hasIPv6: () => {
      try {
        return Deno.readTextFileSync("/proc/net/if_inet6") !== "";
      } catch {
        return false;
      }
    },
  });
}

/** Prepares the folder that is mounted in each of the proxy's containers. */
export const proxyFolders = (proxy: () => WebProxy): TaskFolders => ({
  isFor: (task) => readsProxyFolder(task.Spec.ContainerSpec),
  prepare: async (task, inside) => {
    await proxy().prepare(task, AbortSignal.timeout(PREPARE_TIMEOUT_MS));
    return { source: `${inside}/${FOLDER}`, target: PROXY_FOLDER, isWritable: true };
  },
});
