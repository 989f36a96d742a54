/**
 * Sends at least 50,000 requests over HTTPS and keeps 200 WebSockets open. In the meantime,
 * services are updated, a node is drained, certificates are renewed and domains are added. No
 * request and no WebSocket may fail.
 *
 *     deno task load-https [--requests 50000]
 */
import { parseArgs } from "node:util";
import { withFleetLab } from "../lab/support/fleet_lab.ts";
import { httpsLoad } from "../lab/support/https_load.ts";
import { loadNetworkImage } from "../lab/support/network_image.ts";
import { loadProxyImage } from "../lab/support/proxy_image.ts";

const { values } = parseArgs({ options: { requests: { type: "string", default: "50000" } } });

await withFleetLab("load", 3, async (lab) => {
  await lab.form();
  await loadNetworkImage(lab.lab.hosts);
  await loadProxyImage(lab.lab.hosts);
  const result = await httpsLoad(lab, { requests: Number(values.requests), drain: "20s" });
  const { good, failures, cut, drainedMs } = result;
  for (const [said, count] of Object.entries(failures)) console.log(`${count}x ${said}`);
  console.log(`${good} requests answered, ${Object.keys(failures).length} kinds of failures`);
  console.log(
    `${cut} WebSockets cut; the first one ended ${
      (drainedMs / 1000).toFixed(1)
    } s after its task was to go`,
  );
  if (Object.keys(failures).length > 0 || cut > 0 || drainedMs < 20_000) Deno.exitCode = 1;
});
