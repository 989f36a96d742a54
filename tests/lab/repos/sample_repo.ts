import { createHmac } from "node:crypto";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { UI } from "../support/dashboard_attacks.ts";

/** A compose file whose service has the variable VERSION. */
export const web = (version: string, more = ""): string =>
  `services:\n  web:\n    image: busybox:latest\n    command: sleep 100000\n` +
  `    stop_grace_period: 1s\n    environment: { VERSION: "${version}" }\n${more}`;

/** Announces a push to the repository `home`, and returns the answer's status. */
export async function callWebhook(host: LabHost, secret: string): Promise<string> {
  const signature = createHmac("sha256", secret).update("{}").digest("hex");
  const { stdout } = await host.exec([
    ...["curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", "-d", "{}"],
    ...["-H", `X-Hub-Signature-256: sha256=${signature}`, `${UI}/hooks/home`],
  ], { timeoutMs: 20_000 });
  return stdout;
}
